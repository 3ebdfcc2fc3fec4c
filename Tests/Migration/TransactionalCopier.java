import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/** Copies "orders" to "copies" exactly once, with the protocols of KIP-848 and KIP-890. Arguments: ADDRESS CLIENT_PROPERTIES */
public class TransactionalCopier {
    public static void main(String[] arguments) throws IOException {
        var config = Utils.loadProps(arguments[1]);
        config.putAll(Map.of(
            "bootstrap.servers", arguments[0], "transactional.id", "copier", "group.id", "copier", "group.protocol", "consumer",
            "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "request.timeout.ms", 10_000));
        while (true) {
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                producer.initTransactions();
                consumer.subscribe(List.of("orders"));
                while (true) {
                    var records = consumer.poll(Duration.ofSeconds(1));
                    if (records.isEmpty()) continue;
                    producer.beginTransaction();
                    for (var record : records) producer.send(new ProducerRecord<>("copies", record.partition(), null, record.value()));
                    producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                    producer.commitTransaction();
                }
            } catch (KafkaException error) {
                System.out.println("Restarting from the committed offsets: " + error);
            }
        }
    }
}
