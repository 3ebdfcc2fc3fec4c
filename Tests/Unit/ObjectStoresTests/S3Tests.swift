import AccessControl
import ConfigCore
import Environment
import FoundationEssentials
import NIOCore
import NIOHTTP1
import Testing

@testable import HTTPRequests
@testable import ObjectStores

/// None of these sends a request. `Tests/Tiering/test_stores.py` does.
@Suite struct S3Tests {
  private func response(_ status: Int, _ body: String, _ headers: HTTPHeaders = [:]) -> AWSResponse {
    AWSResponse(
      http: .init(status: status, headers: headers, body: ByteBuffer(string: body)), origin: "s", secrets: [Secret("0123456789/ab")])
  }

  /// The examples of "Signature Calculations for the Authorization Header" in the S3 API reference.
  @Test func signaturesMatchThePublishedOnes() throws {
    let keys = try AWSCredentials(from: "", keyID: "AKIAIOSFODNN7EXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
    let headers: [String: String] = ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"]
    let requests: [S3Request] = [
      S3Request(.GET, key: "test.txt", headers: ["range": "bytes=0-9"]),
      S3Request(.PUT, key: "test$file.text", headers: headers, body: ByteBuffer(string: "Welcome to Amazon S3.")),
      S3Request(.GET, query: "lifecycle="), S3Request(.GET, query: "max-keys=2&prefix=J"),
    ]
    let date: Date = Date(timeIntervalSince1970: 1_369_353_600)
    let signatures: [String] = requests.map {
      $0.signed(host: "examplebucket.s3.amazonaws.com", basePath: "", region: "us-east-1", by: keys, at: date).signature.revealedText
    }
    #expect(
      signatures == [
        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
        "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
        "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
      ])
  }

  @Test(arguments: [
    ("b", "eu-west-1", "", "https://b.s3.eu-west-1.amazonaws.com/"),
    ("a.b", "cn-north-1", "", "https://s3.cn-north-1.amazonaws.com.cn/a.b"),
    ("b", "auto", "http://localhost:9000/s3/", "http://localhost:9000/s3/b"),
  ])
  func addresses(_ bucket: String, _ region: String, _ endpoint: String, _ expected: String) throws {
    let settings: AWSSettings = try AWSSettings(S3Config(), environment: ["AWS_ENDPOINT_URL_S3": endpoint, "HOME": "/dev/null"])
    #expect(try settings.url(ofBucket: bucket, region: region).description == expected)
  }

  @Test(arguments: ["2013-05-24T00:00:00Z", "2013-05-24T00:00:00.000Z", "2013-05-24T02:00:00+02:00"])
  func expiries(_ text: String) throws {
    #expect(try AWSCredentials(from: "", keyID: "a", secret: "b", expiry: text).expiry?.timeIntervalSince1970 == 1_369_353_600)
  }

  @Test(arguments: [
    ("True", "", "b.s3-fips.us-east-2.amazonaws.com", "sts-fips.us-east-2.amazonaws.com"),
    ("false", "true", "b.s3.dualstack.us-east-2.amazonaws.com", "sts.us-east-2.api.aws"),
    ("true", "true", "b.s3-fips.dualstack.us-east-2.amazonaws.com", "sts-fips.us-east-2.api.aws"),
  ])
  func endpointVariants(_ fips: String, _ dualStack: String, _ s3: String, _ sts: String) throws {
    let variables = ["AWS_USE_FIPS_ENDPOINT": fips, "AWS_USE_DUALSTACK_ENDPOINT": dualStack, "HOME": "/dev/null"]
    let settings: AWSSettings = try AWSSettings(S3Config(), environment: variables)
    #expect(try settings.url(ofBucket: "b", region: "us-east-2").host == s3)
    #expect(try settings.endpoint(of: "STS", region: "us-east-2").host == sts)
    #expect(settings.ignored.isEmpty)
  }

  @Test func xml() {
    let text: String = "<R a='1'><KeyCount>2</KeyCount><Key>a&amp;lt;&#xE4;&#34;&x;</Key><Key/><Key>\(XMLText.escaped("<&\r"))</Key></R>"
    #expect(self.response(200, text).xml.all("Key").map { $0.text } == ["a&lt;ä\"&x;", "", "<&\r"])
    for length in 0..<text.count { #expect(self.response(200, String(text.prefix(length))).xml["R"] == nil) }
  }

  @Test func errorKinds() {
    let cases: [(Int, String, ObjectStoreError.Kind)] = [
      (404, "NoSuchKey", .notFound), (404, "NoSuchBucket", .misconfigured), (404, "", .misconfigured), (412, "", .conflict),
      (409, "ConditionalRequestConflict", .conflict), (503, "SlowDown", .throttled), (503, "", .unavailable), (416, "", .corrupt),
      (200, "InternalError", .unavailable), (400, "ExpiredToken", .denied), (400, "RequestTimeout", .unavailable),
    ]
    for (status, code, kind) in cases { #expect(self.response(status, "<Code>\(code)</Code>").error().kind == kind, "\(status) \(code)") }
    let echo: AWSResponse = self.response(403, "<Code>a\n\u{1B}</Code><Message>bad 23456789%2Fa</Message>")
    #expect(echo.error().description == "s responds with HTTP status 403, a?? ([hidden])")
  }

  @Test func ranges() {
    func read(_ range: Range<Int>, _ status: Int, _ header: String = "") -> String {
      let response: AWSResponse = self.response(status, "abc", ["ETag": "e", "Content-Range": header])
      do { return String(buffer: try S3Store.object(in: response, range: range).bytes) } catch { return error.kind.rawValue }
    }
    #expect([read(1..<9, 200), read(3..<9, 200), read(4..<9, 206, "bytes 4-6/7")] == ["bc", "corrupt", "abc"])
    #expect([read(4..<9, 206, "bytes 4-6/20"), read(4..<7, 206, "bytes 0-2/20")] == ["unavailable", "unavailable"])
  }

  @Test func profiles() {
    let text: String = """
      \u{FEFF}[ Profile  Prod ] # live\r
        Region : "eu" ; near\r
      \r
      s3 =
        region = nested
      # key = old
      key=a#b=c
      [default]
      key = other
      """
    for bytes in [Array(text.utf8), text.utf16.flatMap { [UInt8(truncatingIfNeeded: $0), UInt8($0 >> 8)] }] {
      #expect(AWSProfile.values(of: "prod", in: AWSProfile.decode(bytes)) == ["region": "eu", "s3.region": "nested", "key": "a#b=c"])
    }
    #expect(AWSProfile.values(of: "test", in: text) == nil)
    #expect(AWSProfile.values(of: "a", in: "[a]\nk=1\n[A]\nk=2") == ["k": "1"])
  }
}
