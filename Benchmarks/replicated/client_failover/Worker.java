import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.FileWriter;
import java.io.Writer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs Java clients until it is killed: `Worker PLAN EVENTS`. worker.py describes both files. */
public final class Worker {
  private static final Queue<String> EVENTS = new ConcurrentLinkedQueue<>();

  private final JsonNode task;
  private final String topic;
  private final double interval;
  private final Map<String, Object> settings = new HashMap<>();
  private boolean isCommitPending;

  private Worker(JsonNode task) {
    this.task = task;
    topic = task.get("topic").asText();
    interval = task.get("interval").asDouble();
    settings.put("bootstrap.servers", task.get("bootstrap").asText());
    settings.put("client.id", task.get("name").asText());
    task.get("settings").fieldNames().forEachRemaining(key -> settings.put(key, task.get("settings").get(key).asText()));
  }

  /** On Linux this is the clock of Python's `time.monotonic`. */
  private static double now() {
    return System.nanoTime() / 1e9;
  }

  private void finish(String operation, int partition, long number, double began, Exception error) {
    if (error != null) {
      System.err.println(task.get("name").asText() + ": " + operation + " failed: " + error);
      operation += "-failed";
    }
    EVENTS.add(task.get("id") + " " + operation + " " + partition + " " + number + " " + began + " " + now() + "\n");
  }

  private void produce() throws InterruptedException {
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    boolean isTransactional = settings.containsKey("transactional.id");
    if (isTransactional) {
      producer.initTransactions();
    }
    double due = now() + Math.random() * interval;
    for (long next = task.get("first_value").asLong(); ; next++, due = Math.max(due + interval, now())) {
      TimeUnit.MICROSECONDS.sleep((long) ((due - now()) * 1e6));
      if (isTransactional) {
        transact(producer, next);
        continue;
      }
      for (JsonNode element : task.get("partitions")) {
        int partition = element.asInt();
        long value = next;
        double began = now();
        try {
          var record = new ProducerRecord<String, String>(topic, partition, null, Long.toString(value));
          producer.send(record, (metadata, error) -> finish("produce", partition, value, began, error));
        } catch (KafkaException error) {
          finish("produce", partition, value, began, error);
        }
      }
    }
  }

  private void transact(KafkaProducer<String, String> producer, long value) {
    double began = now();
    KafkaException failure = null;
    producer.beginTransaction();
    try {
      for (JsonNode partition : task.get("partitions")) {
        producer.send(new ProducerRecord<>(topic, partition.asInt(), null, Long.toString(value)));
      }
      producer.commitTransaction();
    } catch (KafkaException error) {
      failure = error;
      producer.abortTransaction();
    }
    for (JsonNode partition : task.get("partitions")) {
      finish("produce", partition.asInt(), value, began, failure);
    }
  }

  private void share() {
    settings.put("group.id", task.get("group").asText());
    var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) {
      for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
        finish("consume", record.partition(), record.offset(), Double.parseDouble(record.value()), null);
      }
    }
  }

  private void consume() throws InterruptedException {
    settings.put("group.id", task.get("group").asText());
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
    double lastCommit = 0;
    while (true) {
      try {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(interval > 0 ? (long) (interval * 1000) : 1000))) {
          finish("consume", record.partition(), record.offset(), Double.parseDouble(record.value()), null);
          positions.put(new TopicPartition(topic, record.partition()), new OffsetAndMetadata(record.offset() + 1));
        }
      } catch (KafkaException error) {
        System.err.println(task.get("name").asText() + ": poll failed: " + error);
        Thread.sleep(100);
      }
      if (interval > 0 && !positions.isEmpty() && !isCommitPending && now() >= lastCommit + interval) {
        double began = lastCommit = now();
        isCommitPending = true;
        consumer.commitAsync(Map.copyOf(positions), (offsets, error) -> {
          isCommitPending = false;
          finish("commit", 0, 0, began, error);
        });
      }
    }
  }

  private void run() {
    try {
      if (task.get("group").asText().isEmpty()) {
        produce();
      } else if (task.get("role").asText().equals("share")) {
        share();
      } else {
        consume();
      }
    } catch (Exception error) {
      error.printStackTrace();
      System.err.println(task.get("name").asText() + " crashed: " + error);
      finish("crash", 0, 0, 0, null);
    }
  }

  public static void main(String[] arguments) throws Exception {
    for (JsonNode task : new ObjectMapper().readTree(new File(arguments[0]))) {
      new Thread(new Worker(task)::run, task.get("name").asText()).start();
    }
    try (Writer file = new FileWriter(arguments[1], true)) {
      while (true) {
        Thread.sleep(100);
        for (String line; (line = EVENTS.poll()) != null; ) {
          file.write(line);
        }
        file.flush();
      }
    }
  }
}
