import Broker
import Controller
import Metadata
import Model
import Observability
import Telemetry

/// The counters of each topic that this broker hosts or has served.
struct TopicTrafficMetrics {
  private let topics: [(name: String, traffic: TopicTraffic)]
  private let total: TopicTraffic

  init(_ broker: Broker, _ measures: BrokerMeasures) {
    // A series that began with its first records would hide them from `rate`.
    var byName: [String: TopicTraffic] = Dictionary(measures.partitions.lazy.map { ($0.name.topic, TopicTraffic()) }) { $1 }
    let image: MetadataImage = broker.controller.image
    for (id, traffic) in broker.topicTraffic { if let topic = image.topic(id) { byName[topic.name] = traffic } }
    (self.topics, self.total) = (byName.sorted { $0.key < $1.key }.map { ($0, $1) }, measures.traffic.allTopics)
  }

  var families: [MetricFamily] {
    [
      self.counter("apus_topic_produced_records_total", "Records produced to the topic on this broker.") { $0.recordsIn },
      self.counter("apus_topic_produced_bytes_total", "Record bytes produced to the topic on this broker.") { $0.bytesIn },
      self.counter("apus_topic_consumed_bytes_total", "Record bytes that consumers fetched of the topic from this broker.") { $0.bytesOut },
    ]
  }

  /// As in Kafka, each also has a series without a topic, for the whole broker.
  var kafkaFamilies: [MetricFamily] {
    let all: [(name: String, help: String, value: (TopicTraffic) -> Int)] = [
      ("messagesin", "Records produced.", { $0.recordsIn }),
      ("bytesin", "Record bytes produced.", { $0.bytesIn }),
      ("bytesout", "Record bytes fetched by consumers.", { $0.bytesOut }),
      ("totalproducerequests", "Partitions in Produce requests.", { $0.produceCount }),
      ("failedproducerequests", "Partitions in Produce requests that failed.", { $0.failedProduceCount }),
      ("totalfetchrequests", "Partitions in Fetch responses that had records or an error.", { $0.fetchCount }),
      ("failedfetchrequests", "Partitions in Fetch requests that failed.", { $0.failedFetchCount }),
    ]
    return all.map { name, help, value in
      var family: MetricFamily = self.counter("kafka_server_brokertopicmetrics_\(name)_total", help, value)
      family.add(Double(value(self.total)))
      return family
    }
  }

  private func counter(_ name: String, _ help: String, _ value: (TopicTraffic) -> Int) -> MetricFamily {
    var family: MetricFamily = MetricFamily(name, .counter, help)
    for topic in self.topics { family.add(Double(value(topic.traffic)), ("topic", topic.name)) }
    return family
  }
}
