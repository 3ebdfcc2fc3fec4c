import Foundation
import KafkaClient

let bootstrap = CommandLine.arguments.dropFirst().first ?? "127.0.0.1:9092"
let topic = "greetings"
let greetings = ["hello", "bonjour", "hola"]

do {
  let client = try ClientConfiguration(bootstrap: bootstrap)

  // Each send returns when all in-sync replicas have the record.
  let producer = try KafkaProducer(ProducerConfiguration(client))
  var sent: [RecordMetadata] = []
  for greeting in greetings {
    let metadata = try await producer.send(ProducerRecord(topic: topic, key: "example", text: greeting))
    print("produced \(greeting) to \(metadata.partition) at offset \(metadata.offset)")
    sent.append(metadata)
  }
  await producer.close()

  // Records with the same key are in the same partition, in order.
  let consumer = KafkaConsumer(ConsumerConfiguration(client))
  consumer.assign([sent[0].partition: .offset(sent[0].offset)])
  for try await record in consumer.records.prefix(sent.count) {
    print("consumed \(record.value?.text ?? "null") at offset \(record.offset)")
  }
  await consumer.close()
} catch {
  FileHandle.standardError.write(Data("error: \(error)\n".utf8))
  exit(1)
}
