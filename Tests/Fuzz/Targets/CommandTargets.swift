import Base
import CommandSupport
import ConfigCore
import JSON
import KafkaClient
import Model

@testable import AccessControl
@testable import ClusterAdmin
@testable import Commands
@testable import HTTPRequests
@testable import ObjectStores
@testable import SASL

/// What people type, and the files that they hand to a command.
enum CommandTargets {
  static func json(_ bytes: UnsafeRawBufferPointer) {
    if let value = try? JSONParser.parse(bytes, keepsNumberText: true) {
      let again = value.bytes.withUnsafeBytes { try? JSONParser.parse($0, keepsNumberText: true) }
      precondition(again?.bytes == value.bytes, "cannot read what it wrote")
    }
    _ = try? JSONRecord.parse(bytes, topic: "t")
    _ = try? ReassignmentFile(parsing: Array(bytes))
  }

  static func arguments(_ text: String) {
    _ = (DurationArgument(argument: text)?.description, ByteCountArgument(argument: text)?.description, ByteCountArgument(exactly: text))
    _ = (PairArgument(argument: text), PartitionSelection(argument: text), ListenArgument(argument: text)?.description)
    _ = (try? TimeArgument.parse(text), try? TimeArgument.parseAge(text), Int64(text).map(TimeArgument.text))
    _ = (CivilTime.parseDate(text), CivilTime.parseTime(text), CivilTime.parseTimestamp(text), ShareOffsetReset(text))
    _ = (try? RecordFormat(text), Base64Text.decode(text), KafkaUUID(text), Principal(parsing: text), AclHostRange(text))
    _ = (try? BrokerAddress.list(text), try? StoreURL(text), try? Proxy(text, source: ""), ThrottledReplicas(text))
    let words = text.split(separator: " ").map(String.init)
    _ = (HTTPURL(words.first ?? "")?.resolving(words.last ?? "")?.description, try? NodeEndpoints.parse(words))
    _ = try? KerberosNameRules(Array(words.prefix(1))).user(for: words.last ?? "", defaultRealm: "A")
    _ = try? ScriptArguments(words[...], syntax: "topic= sync codec=? a|b=").integer("a", in: 0...9)
  }

  static func file(_ bytes: [UInt8]) {
    let text = CommandSupport.TextFile.decode(bytes)
    _ = try? CSVTable(text, path: "") { $0.count > 2 }
    _ = Recording(text).map { Recording.merged([$0, $0]) }
    _ = AWSProfile.values(of: "default", in: AWSProfile.decode(bytes))
    _ = XMLText(bytes: bytes[...]).all("Contents").map { $0["Key"] }
    // A config provider would read this machine's files.
    if !bytes.contains(UInt8(ascii: "$")) { _ = try? ClientProperties(text: text) }
    var decoder = InputDecoder()
    for start in stride(from: 0, to: bytes.count, by: 7) { _ = decoder.decode(bytes[start...].prefix(7)) }
  }
}
