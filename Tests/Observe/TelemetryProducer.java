import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** A producer with default settings. Three records have no key, which a compacted topic rejects. It runs until it is killed. */
public class TelemetryProducer {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.id", "java-app");
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    for (int number = 0; ; number++) {
      producer.send(new ProducerRecord<>(arguments[1], number < 3 ? null : "key", "value"));
      producer.flush();
      Thread.sleep(50);
    }
  }
}
