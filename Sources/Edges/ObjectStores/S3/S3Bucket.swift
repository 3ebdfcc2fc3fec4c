import ConfigCore
import Dispatch
import Environment
import FoundationEssentials
import HTTPRequests
import NIOCore
import NIOHTTP1
import Synchronization

/// Signs and sends the requests to one bucket, and keeps its session fresh. Only the event loop uses the variables.
final class S3Bucket: @unchecked Sendable {
  private struct Call: Sendable {
    let request: S3Request
    let completion: S3Store.Completion<AWSResponse>
    var hasChangedRegion: Bool = false
    var hasLostConnection: Bool = false
    var hasWaited: Bool = false
  }

  private static let pendingCountMax: Int = 1_024
  private static let reloadBackoff: TimeAmount = .seconds(2)

  private let name: String
  private let config: S3Config
  private let environment: [String: String]
  private let loop: any EventLoop = ObjectStoreFactory.loop
  let dialect: Mutex<S3Dialect> = Mutex(S3Dialect())

  private var session: S3Session?
  /// The region that the server has named. The bucket of a restore need not be in the configured one.
  private var region: String?
  private var loadFailure: ObjectStoreError?
  private var nextLoadTime: NIODeadline = .distantPast
  private var isLoading: Bool = false
  private var waiting: [Call] = []
  private var pendingCount: Int = 0

  init(_ name: String, _ config: S3Config, environment: [String: String]) {
    (self.name, self.config, self.environment) = (name, config, environment)
  }

  /// Completes on the event loop, with a response of any status.
  func send(_ request: S3Request, _ completion: @escaping S3Store.Completion<AWSResponse>) {
    self.loop.execute {
      guard self.pendingCount < Self.pendingCountMax else {
        return completion(.failure(.init(.throttled, "\(Self.pendingCountMax) requests to the bucket are pending")))
      }
      self.pendingCount += 1
      self.start(Call(request: request, completion: completion))
    }
  }

  private func start(_ call: Call) {
    let now: NIODeadline = .now()
    if now >= self.nextLoadTime { self.load() }
    if let session = self.session, now < session.endTime, self.region ?? session.region == session.region {
      return self.transmit(call, session)
    }
    if let failure = self.loadFailure { return self.finish(call, .failure(failure)) }
    self.waiting.append(call)
    self.load()
  }

  private func load() {
    if self.isLoading { return }
    (self.isLoading, self.loadFailure) = (true, nil)
    let timer: Scheduled<Void> = self.loop.scheduleTask(in: .seconds(40)) {
      self.resume(.init(.unavailable, "the credentials did not load within 40 seconds"))
    }
    DispatchQueue.global().async { [region = self.region, old = self.session?.pool] in
      let result: Result<S3Session, ObjectStoreError> = Result { () throws(ObjectStoreError) in
        try S3Session(bucket: self.name, AWSSettings(self.config, environment: self.environment), region: region, old: old)
      }
      self.loop.execute {
        timer.cancel()
        self.isLoading = false
        switch result {
        case .success(let session):
          (self.session, self.nextLoadTime) = (session, session.refreshTime)
          self.dialect.withLock { $0.isAWS = session.pool.url.host.hasSuffix(".amazonaws.com") }
          self.resume(nil)
        case .failure(let error):
          self.nextLoadTime = .now() + Self.reloadBackoff
          self.resume(error)
        }
      }
    }
  }

  private func resume(_ failure: ObjectStoreError?) {
    let calls: [Call] = self.waiting
    (self.waiting, self.loadFailure) = ([], failure)
    for call in calls { self.start(call) }
  }

  private func transmit(_ call: Call, _ session: S3Session) {
    let (request, url): (S3Request, HTTPURL) = (call.request, session.pool.url)
    let isGoogle: Bool = self.dialect.withLock { $0.isGoogle }
    let signed = request.signed(
      host: url.authority, basePath: session.basePath, region: session.region, by: session.credentials, at: .now, isGoogle: isGoogle)
    session.pool.send(request.method, signed.target, headers: signed.headers, body: request.body, isTransfer: true)
      .whenComplete { result in
        switch result {
        case .success(let http):
          let response = AWSResponse(
            http: http, origin: url.origin, secrets: session.credentials.secrets + [signed.signature], isGoogle: isGoogle)
          self.received(response, for: call, region: session.region)
        case .failure(let error): self.failed(call, (error as? HTTPFailure)?.kind, "\(url.origin): \(error)")
        }
      }
  }

  private func received(_ response: AWSResponse, for call: Call, region: String) {
    let isGoogle: Bool = self.dialect.withLock { dialect in
      dialect.note(response.http.headers)
      return dialect.isGoogle
    }
    // No conditional write is among the first requests: `FencedStore` holds those back.
    if isGoogle != response.isGoogle { return self.start(call) }
    // Google and Cloudflare allow one write to an object per second.
    if response.http.status == 429, call.request.method != .GET, !call.hasWaited {
      var call: Call = call
      call.hasWaited = true
      self.loop.scheduleTask(in: .seconds(1)) { [call] in self.start(call) }
      return
    }
    if let named = response.region, named != region, !call.hasChangedRegion {
      var call: Call = call
      (self.region, call.hasChangedRegion) = (named, true)
      return self.start(call)
    }
    // Temporary credentials can be revoked. An expired token has status 400.
    if (400...403).contains(response.http.status) { self.nextLoadTime = min(self.nextLoadTime, .now() + Self.reloadBackoff) }
    self.finish(call, .success(response))
  }

  private func failed(_ call: Call, _ kind: HTTPFailure.Kind?, _ cause: String) {
    // The server may have closed a pooled connection just as it was reused.
    if kind == .brokenResponse, !call.hasLostConnection {
      var call: Call = call
      call.hasLostConnection = true
      return self.start(call)
    }
    self.finish(call, .failure(.init(kind == .refused && call.request.method == .GET ? .corrupt : .unavailable, cause)))
  }

  private func finish(_ call: Call, _ result: Result<AWSResponse, ObjectStoreError>) {
    self.pendingCount -= 1
    guard call.hasLostConnection, call.request.body != nil else { return call.completion(result) }
    // The first attempt may have been applied, and then the second one conflicts with it.
    let checked: Result<AWSResponse, ObjectStoreError> = result.flatMap { $0.http.status == 200 ? .success($0) : .failure($0.error()) }
    call.completion(checked.mapError { .init(.unavailable, "the connection broke, and the second attempt failed: \($0)") })
  }
}
