// The tools' factories for their clients are package-private.
package org.apache.kafka.tools;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CancellationException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.utils.Exit;

/** Runs kafka-producer-perf-test and kafka-consumer-perf-test as threads of one JVM, which stays warm. hosts.py describes the commands. */
public final class PerfTools extends Thread {
    private static final String UNLIMITED = "1000000000000";
    private static volatile boolean isStopping;
    private static String payloadFile;

    private final AtomicLong records = new AtomicLong();
    private final List<String> arguments = new ArrayList<>();
    private final boolean isProducer;
    private final int transactionRecords;

    private PerfTools(String[] command) {
        isProducer = command[0].equals("produce");
        transactionRecords = Integer.parseInt(command[2]);
        arguments.addAll(List.of("--topic", command[1], "--num-records", UNLIMITED));
        arguments.addAll(isProducer ? List.of("--throughput", "-1", "--payload-file", payloadFile) : List.of("--timeout", UNLIMITED));
        // The tool can only commit by time, so CountingProducer commits instead.
        if (transactionRecords > 0) arguments.addAll(List.of("--transaction-duration-ms", UNLIMITED));
        List<String> properties = new ArrayList<>();
        for (String property : List.of(command).subList(3, command.length)) {
            String[] pair = property.split("=", 2);
            switch (pair[0]) {
                case "bootstrap.servers" -> arguments.addAll(List.of("--bootstrap-server", pair[1]));
                case "group.id" -> arguments.addAll(List.of("--group", pair[1]));
                default -> {
                    // The producer's option takes a list, and the consumer's is repeated.
                    if (!isProducer || properties.isEmpty()) properties.add("--command-property");
                    properties.add(property);
                }
            }
        }
        arguments.addAll(properties);
    }

    private final class CountingProducer extends KafkaProducer<byte[], byte[]> {
        private int uncommitted;

        CountingProducer(Properties properties) {
            super(properties);
        }

        @Override
        public Future<RecordMetadata> send(ProducerRecord<byte[], byte[]> record, Callback callback) {
            Future<RecordMetadata> result = super.send(record, (metadata, error) -> {
                if (error != null && !isStopping) fail(error);
                if (transactionRecords == 0) records.incrementAndGet();
                if (error == null) callback.onCompletion(metadata, error);
            });
            if (transactionRecords > 0 && ++uncommitted == transactionRecords) {
                commitTransaction();
                records.addAndGet(uncommitted);
                uncommitted = 0;
            }
            if (uncommitted > 0) return result;
            if (isStopping) {
                close(Duration.ZERO);
                throw new CancellationException();
            }
            if (transactionRecords > 0) beginTransaction();
            return result;
        }
    }

    private final class CountingConsumer extends KafkaConsumer<byte[], byte[]> {
        CountingConsumer(Properties properties) {
            super(properties);
        }

        @Override
        public ConsumerRecords<byte[], byte[]> poll(Duration timeout) {
            if (isStopping) {
                close();
                throw new CancellationException();
            }
            ConsumerRecords<byte[], byte[]> result = super.poll(timeout);
            records.addAndGet(result.count());
            return result;
        }
    }

    @Override
    public void run() {
        String[] words = arguments.toArray(String[]::new);
        try {
            if (isProducer) {
                new ProducerPerformance() {
                    @Override
                    KafkaProducer<byte[], byte[]> createKafkaProducer(Properties properties) {
                        return new CountingProducer(properties);
                    }
                }.start(words);
            } else {
                ConsumerPerformance.run(words, CountingConsumer::new);
            }
        } catch (CancellationException stopped) {
            // The tools have no other way to stop early.
        } catch (IOException | RuntimeException | Error error) {
            fail(error);
        }
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        // The report quotes the end of the log.
        System.err.println(error);
        Runtime.getRuntime().halt(1);
    }

    public static void main(String[] options) throws IOException, InterruptedException {
        payloadFile = options[0];
        PrintStream responses = System.out;
        System.setOut(System.err);
        // The consumer tool exits after any exception, including the one that stops it.
        Exit.setExitProcedure((status, message) -> {
            if (!isStopping) Runtime.getRuntime().halt(1);
        });
        List<PerfTools> clients = new ArrayList<>();
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            if (line.equals("stop")) {
                isStopping = true;
                for (PerfTools client : clients) client.join();
                clients.clear();
                isStopping = false;
            } else if (!line.equals("count")) {
                PerfTools client = new PerfTools(line.split("\t"));
                clients.add(client);
                client.start();
            }
            responses.println(String.join(" ", clients.stream().map(client -> client.records.toString()).toList()));
        }
        Runtime.getRuntime().halt(0);
    }
}
