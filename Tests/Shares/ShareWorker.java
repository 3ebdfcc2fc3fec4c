import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * `ShareWorker BOOTSTRAP NAME ACQUIRE_MODE COUNT` acknowledges each record with the type that its value names, and accepts a renewed one
 * when it returns. It prints one line per poll, and exits after COUNT acknowledgements.
 */
public class ShareWorker {
    public static void main(String[] arguments) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", arguments[0], "group.id", arguments[1], "share.acquire.mode", arguments[2],
            "share.acknowledgement.mode", "explicit", "max.poll.records", 2);
        var renewed = new HashSet<Long>();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(arguments[1]));
            for (int left = Integer.parseInt(arguments[3]); left > 0; ) {
                var line = new StringBuilder("poll");
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var type = AcknowledgeType.valueOf(record.value());
                    if (type == AcknowledgeType.RENEW && !renewed.add(record.offset())) type = AcknowledgeType.ACCEPT;
                    consumer.acknowledge(record, type);
                    line.append(" " + record.offset() + "x" + record.deliveryCount().orElseThrow());
                    left--;
                }
                for (var error : consumer.commitSync().values()) {
                    if (error.isPresent()) throw error.get();
                }
                System.out.println(line);
            }
        }
    }
}
