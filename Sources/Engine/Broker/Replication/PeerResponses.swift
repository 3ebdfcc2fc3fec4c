import Model
import Wire

// Kafka lists the partitions of a response in hash order, so results are matched by name, never by position.

extension WriteTxnMarkersResponse {
  /// The result of each marker. One that the response omits gets a retriable error.
  func codes(for markers: [(producer: ProducerID, partition: TopicPartition)]) -> [ErrorCode] {
    var codes: [Int64: [TopicPartition: ErrorCode]] = [:]
    for marker in self.markers {
      for topic in marker.topics {
        for result in topic.partitions {
          let partition = TopicPartition(topic.name, PartitionID(result.partitionIndex))
          // Two markers of one producer with different results cannot be told apart. Both are sent again.
          let isAmbiguous: Bool = (codes[marker.producerId]?[partition] ?? result.errorCode) != result.errorCode
          codes[marker.producerId, default: [:]][partition] = isAmbiguous ? .networkException : result.errorCode
        }
      }
    }
    return markers.map { codes[$0.producer.rawValue]?[$0.partition] ?? .networkException }
  }
}

extension AddPartitionsToTxnResponse {
  /// The outcome of verifying one transaction: an error, or the partitions that do not belong to it.
  func verification(of partitions: [TopicPartition]) -> (error: ErrorCode, missing: [TopicPartition]) {
    var codes: [TopicPartition: ErrorCode] = [:]
    for topic in self.resultsByTransaction.first?.topicResults ?? [] {
      for result in topic.resultsByPartition {
        codes[TopicPartition(topic.name, PartitionID(result.partitionIndex))] = result.partitionErrorCode
      }
    }
    let errors: [ErrorCode] = partitions.map { codes[$0] ?? .networkException }.filter { $0 != .none && $0 != .transactionAbortable }
    // OPERATION_NOT_ATTEMPTED only points to the error of another partition.
    if let error = errors.first(where: { $0 != .operationNotAttempted }) ?? errors.first { return (error, []) }
    return (.none, partitions.filter { codes[$0] == .transactionAbortable })
  }
}

extension ProduceResponse {
  /// The results in the order of the request. Those that the response omits are left out.
  func results(inOrderOf request: ProduceRequest) -> [PartitionProduceResponse] {
    var names: [KafkaUUID: String] = [:]
    for topic in request.topicData { names[topic.topicId] = topic.name }
    var results: [TopicPartition: [PartitionProduceResponse]] = [:]
    for topic in self.responses.reversed() {
      for result in topic.partitionResponses.reversed() {
        results[TopicPartition(names[topic.topicId] ?? topic.name, PartitionID(result.index)), default: []].append(result)
      }
    }
    return request.topicData.flatMap { topic in
      topic.partitionData.compactMap { results[TopicPartition(topic.name, PartitionID($0.index))]?.popLast() }
    }
  }
}

extension ErrorCode {
  /// This error in a WriteTxnMarkers response. Kafka's coordinator abandons the transaction on a code that it does not expect.
  var forMarkerResponse: ErrorCode {
    switch self {
    case .none, .unknownTopicOrPartition, .notEnoughReplicas, .notEnoughReplicasAfterAppend, .requestTimedOut, .kafkaStorageError,
      .invalidProducerEpoch, .transactionCoordinatorFenced, .invalidRequest, .invalidTopicException, .policyViolation:
      self
    default: .notLeaderOrFollower
    }
  }
}
