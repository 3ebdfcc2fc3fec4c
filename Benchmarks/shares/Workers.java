import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Default share consumers: `Workers BOOTSTRAP WORK_MS GROUP TOPIC [GROUP TOPIC ...]`. Prints the monotonic time of each delivery. */
public class Workers {
    public static void main(String[] arguments) {
        for (int index = 2; index < arguments.length; index += 2) {
            String group = arguments[index], topic = arguments[index + 1];
            new Thread(() -> work(arguments[0], Long.parseLong(arguments[1]), group, topic)).start();
        }
    }

    static void work(String bootstrap, long workMs, String group, String topic) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", group);
        try (var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                try {
                    if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                        System.out.println("delivery " + group + " " + System.nanoTime());
                    }
                } catch (KafkaException error) {
                    System.out.println("error " + group + " " + error);
                }
                Thread.sleep(workMs);
            }
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
        }
    }
}
