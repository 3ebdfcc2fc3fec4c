import Foundation
import KafkaClient

let bootstrap: String = CommandLine.arguments.dropFirst().first ?? "127.0.0.1:9092"

do {
  let client: ClientConfiguration = try ClientConfiguration(bootstrap: bootstrap)
  let consumer: KafkaShareConsumer = KafkaShareConsumer(ShareConsumerConfiguration(client, group: "workers"), topics: ["jobs"])
  while let records = try await consumer.poll() {
    for record in records {
      guard let number = Double(record.value?.text ?? ""), number >= 0 else {
        print("job \(record.offset): rejected")
        consumer.acknowledge(record, as: .reject)
        continue
      }
      print("job \(record.offset), delivery \(record.deliveryCount): the square root of \(number) is \(number.squareRoot())")
      consumer.acknowledge(record, as: .accept)
    }
    // Output to a pipe is buffered, and a result must be written before its job is acknowledged.
    fflush(nil)
    for case (let partition, let error?) in await consumer.commit() { print("jobs of \(partition) may run again: \(error)") }
  }
  await consumer.close()
} catch {
  FileHandle.standardError.write(Data("error: \(error)\n".utf8))
  exit(1)
}
