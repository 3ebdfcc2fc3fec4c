import Model

// The result for each kind of request. A result of another kind reads as UNKNOWN_SERVER_ERROR, so a handler always has a response.
extension TransactionAnswer {
  public var producerResult: ProducerAnswer {
    if case .producer(let result) = self { result } else { .refusal(.unknownServerError) }
  }

  public var partitionsResult: (error: ErrorCode, missing: [TopicPartition]) {
    if case .partitions(let error, let missing) = self { (error, missing) } else { (.unknownServerError, []) }
  }

  public var describeResult: DescribedTransaction {
    if case .describe(let result) = self { result } else { DescribedTransaction(id: "", error: .unknownServerError) }
  }

  public var listResult: (error: ErrorCode, transactions: [ListedTransaction]) {
    if case .list(let error, let transactions) = self { (error, transactions) } else { (.unknownServerError, []) }
  }
}
