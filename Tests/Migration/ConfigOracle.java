import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.util.Properties;
import java.util.TreeMap;
import kafka.server.KafkaConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Reads lines of ["command", "properties text"] and prints how Java and Kafka read the text, or null if they reject it. */
public class ConfigOracle {
    public static void main(String[] arguments) throws Exception {
        var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        System.setOut(System.err);
        var json = new ObjectMapper();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            String[] request = json.readValue(line, String[].class);
            Object result;
            try {
                var properties = new Properties();
                properties.load(new StringReader(request[1]));
                result = run(request[0], properties);
            } catch (RuntimeException rejected) {
                result = null;
            }
            output.println(json.writeValueAsString(result));
        }
    }

    static Object run(String command, Properties properties) {
        var result = new TreeMap<String, String>();
        switch (command) {
            case "broker-keys" -> KafkaConfig.configDef().configKeys().forEach((name, key) -> result.put(name, key.type.name()));
            case "topic-keys" -> LogConfig.configNames().forEach(name -> result.put(name, LogConfig.configType(name).get().name()));
            case "topic" -> LogConfig.validate(properties);
            case "broker" -> {
                var defaults = KafkaConfig.fromProps(properties, false).extractLogConfigMap();
                var values = new LogConfig(defaults).values();
                LogConfig.validateValues(values);
                return values;
            }
            default -> { return properties; }
        }
        return result;
    }
}
