import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/** Counts words exactly once, through a repartition topic and a state store. Arguments: bootstrap servers, state directory. */
public class WordCount {
  public static void main(String[] arguments) {
    Properties config = new Properties();
    config.put("bootstrap.servers", arguments[0]);
    config.put("state.dir", arguments[1]);
    config.put("application.id", "word-count");
    config.put("group.instance.id", "only");
    config.put("processing.guarantee", "exactly_once_v2");
    // Without a cache, every input word yields one output record.
    config.put("statestore.cache.max.bytes", 0);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);

    if (Boolean.getBoolean("streams.protocol")) {
      config.put("group.protocol", "streams");
      config.remove("group.instance.id");
    }

    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("sentences")
        .flatMapValues(sentence -> List.of(sentence.split(" ")))
        .groupBy((key, word) -> word)
        .count()
        .toStream()
        .mapValues((word, count) -> word + " " + count)
        .to("counts");
    new KafkaStreams(builder.build(), config).start();
  }
}
