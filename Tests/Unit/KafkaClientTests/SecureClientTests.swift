import KafkaClient
import NIOCore
import Synchronization
import Testing
import Wire

/// Does not import AccessControl: KafkaClient must export what its API needs.
@Suite struct SecureClientTests {
  private func start() async throws -> FakeCluster {
    let added: [ApiKey: ClosedRange<Int16>] = [.saslHandshake: 0...1, .saslAuthenticate: 0...2, .describeAcls: 1...3]
    let cluster = try await FakeCluster(versions: FakeCluster.newest.merging(added) { $1 })
    cluster.answer(SaslHandshakeRequest.self) { request, _, _ in SaslHandshakeResponse(mechanisms: [request.mechanism]) }
    return cluster
  }

  @Test func everyLoginGetsANewToken() async throws {
    let cluster = try await self.start()
    let seen = Mutex<[String]>([])
    cluster.answer(SaslAuthenticateRequest.self) { request, _, _ in
      seen.withLock { $0.append(String(buffer: request.authBytes)) }
      return SaslAuthenticateResponse(sessionLifetimeMs: seen.withLock { $0.count } == 1 ? 1 : 0)
    }
    cluster.answer(DescribeAclsRequest.self) { _, _, _ in DescribeAclsResponse() }
    var configuration = cluster.configuration
    configuration.sasl = ClientSASL(token: { Secret("token\(seen.withLock { $0.count })") })
    let admin = KafkaAdmin(configuration)
    _ = try await admin.describeAcls()
    try await Task.sleep(for: .milliseconds(5))
    _ = try await admin.describeAcls(AclFilter(resourceType: .topic, operation: .read))
    #expect(seen.withLock { $0 } == (0...1).map { "n,,\u{1}auth=Bearer token\($0)\u{1}\u{1}" })
    await admin.close()
    await cluster.stop()
  }

  @Test func aRejectedLoginIsNotRetried() async throws {
    let cluster = try await self.start()
    cluster.answer(SaslAuthenticateRequest.self) { _, _, _ in SaslAuthenticateResponse(errorCode: .saslAuthenticationFailed) }
    var configuration = cluster.configuration
    configuration.sasl = ClientSASL(.plain, username: "alice", password: Secret("marker"))
    let admin = KafkaAdmin(configuration)
    let error = await #expect(throws: KafkaError.self) { try await admin.describeAcls() }
    #expect(error?.isAuthenticationFailure == true && cluster.count(.saslAuthenticate) == 1)
    #expect(!"\(configuration)".contains("marker"))
    let consumer = KafkaConsumer(ConsumerConfiguration(configuration))
    consumer.assign([TopicPartition(topic: "t", partition: 0): .earliest])
    let failure = await #expect(throws: KafkaError.self) { try await consumer.next() }
    #expect(failure?.isAuthenticationFailure == true)
    await consumer.close()
    await admin.close()
    await cluster.stop()
  }

  @Test func aThrottledConnectionWaits() async throws {
    let cluster = try await self.start()
    cluster.answer(DescribeAclsRequest.self) { _, _, _ in DescribeAclsResponse(throttleTimeMs: 300) }
    let admin = KafkaAdmin(cluster.configuration)
    let start = ContinuousClock.now
    for _ in 0..<2 { _ = try await admin.describeAcls() }
    #expect(.now - start >= .milliseconds(300))
    await admin.close()
    await cluster.stop()
  }
}
