import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** Arguments: BOOTSTRAP PROPERTIES_FILE, then `admin` or a topic. Prints what the broker returned. */
public class SecureClient {
  public static void main(String[] arguments) throws Exception {
    Properties config = new Properties();
    config.load(new FileReader(arguments[1]));
    config.put("bootstrap.servers", arguments[0]);
    config.put("enable.metrics.push", "false");
    try {
      if (arguments[2].equals("admin")) administer(config);
      else roundTrip(config, arguments[2]);
    } catch (ExecutionException error) {
      System.out.println(error.getCause().getClass().getSimpleName());
    }
  }

  static void administer(Properties config) throws Exception {
    try (Admin admin = Admin.create(config)) {
      for (ScramMechanism mechanism : List.of(ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512)) {
        var user = new UserScramCredentialUpsertion("alice", new ScramCredentialInfo(mechanism, 4096), "alice-secret");
        admin.alterUserScramCredentials(List.of(user)).all().get();
      }
      for (ResourceType type : List.of(ResourceType.TOPIC, ResourceType.GROUP)) {
        var entry = new AccessControlEntry("User:alice", "*", AclOperation.ALL, AclPermissionType.ALLOW);
        admin.createAcls(List.of(new AclBinding(new ResourcePattern(type, "java-", PatternType.PREFIXED), entry))).all().get();
      }
      var entity = new ClientQuotaEntity(Map.of("user", "alice"));
      var change = new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e6)));
      admin.alterClientQuotas(List.of(change)).all().get();
      System.out.println(admin.describeUserScramCredentials().all().get().get("alice").credentialInfos().size() + " credentials");
      System.out.println(admin.describeAcls(AclBindingFilter.ANY).values().get().size() + " ACLs");
      System.out.println(admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().get(entity));
      admin.createDelegationToken().delegationToken().get();
    }
  }

  /** The pauses make the producer outlive its SASL session. */
  static void roundTrip(Properties config, String topic) throws Exception {
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (int number = 0; number < 3; number++) {
        Thread.sleep(number * 1000);
        producer.send(new ProducerRecord<>(topic, 0, null, "record " + number)).get();
      }
    }
    config.put("group.id", topic);
    config.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      for (int count = 0; count < 3; ) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          System.out.println(record.value());
          count++;
        }
      }
      consumer.commitSync();
    }
  }
}
