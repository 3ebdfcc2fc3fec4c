import Base

/// Metrics in Prometheus's text format, version 0.0.4.
public enum PrometheusText {
  public static let contentType = "text/plain; version=0.0.4; charset=utf-8"

  public static func render(_ families: [MetricFamily]) -> String {
    var writer = Writer()
    for family in families where !family.samples.isEmpty { writer.write(family) }
    return String(decoding: writer.bytes, as: UTF8.self)
  }

  private static let bounds: [String] = DurationHistogram.bounds.map { Self.number(Double($0) / 1e6) }

  private static func number(_ value: Double) -> String {
    if value.isNaN { return "NaN" }
    if value.isInfinite { return value < 0 ? "-Inf" : "+Inf" }
    return value == value.rounded() && value.magnitude < 1e15 ? String(Int64(value)) : value.description
  }

  /// Appends to one buffer. Joining strings would take several allocations for each line.
  private struct Writer {
    private(set) var bytes: [UInt8] = []

    mutating func write(_ family: MetricFamily) {
      self.append("# HELP \(family.name) ")
      self.appendEscaped(family.help, quotes: false)
      self.append("\n# TYPE \(family.name) \(family.kind.rawValue)\n")
      for sample in family.samples {
        switch sample.value {
        case .number(let value): self.line(family.name, "", sample.labels, PrometheusText.number(value))
        case .durations(let durations): self.lines(family.name, sample.labels, durations)
        }
      }
    }

    private mutating func lines(_ name: String, _ labels: [(name: String, value: String)], _ durations: DurationHistogram) {
      var count = 0
      for (place, more) in durations.counts.enumerated() {
        count += more
        self.line(
          name, "_bucket", labels, bound: place < PrometheusText.bounds.count ? PrometheusText.bounds[place] : "+Inf", String(count))
      }
      self.line(name, "_sum", labels, PrometheusText.number(Double(durations.sum.wholeNanoseconds) / 1e9))
      self.line(name, "_count", labels, String(count))
    }

    private mutating func line(
      _ name: String, _ suffix: String, _ labels: [(name: String, value: String)], bound: String? = nil, _ value: String
    ) {
      self.append(name)
      self.append(suffix)
      for index in labels.indices { self.label(labels[index].name, labels[index].value, isFirst: index == 0) }
      if let bound { self.label("le", bound, isFirst: labels.isEmpty) }
      if !labels.isEmpty || bound != nil { self.bytes.append(UInt8(ascii: "}")) }
      self.bytes.append(UInt8(ascii: " "))
      self.append(value)
      self.bytes.append(UInt8(ascii: "\n"))
    }

    private mutating func label(_ name: String, _ value: String, isFirst: Bool) {
      self.bytes.append(UInt8(ascii: isFirst ? "{" : ","))
      self.append(name)
      self.append("=\"")
      self.appendEscaped(value, quotes: true)
      self.bytes.append(UInt8(ascii: "\""))
    }

    private mutating func append(_ text: String) {
      var text = text
      text.withUTF8 { self.bytes.append(contentsOf: $0) }
    }

    /// The format has no escape for control characters, so the value itself holds a visible one, such as `\u{1B}`.
    private mutating func appendEscaped(_ text: String, quotes: Bool) {
      func isSpecial(_ byte: UInt8) -> Bool { byte < 0x20 || byte >= 0x7F || byte == UInt8(ascii: "\\") || byte == UInt8(ascii: "\"") }
      var text = text
      guard text.withUTF8({ $0.contains(where: isSpecial) }) else { return self.append(text) }
      var rest: Substring.UnicodeScalarView = text[...].unicodeScalars
      while let scalar = rest.popFirst() {
        switch scalar {
        case "\n": self.append(#"\n"#)
        case "\"" where quotes: self.append(#"\""#)
        // A name that imitates an escape must not become a duplicate of another series.
        case "\\": self.append(rest.starts(with: "u{".unicodeScalars) ? #"\\u{5C}"# : #"\\"#)
        case _ where scalar.isUnsafeToPrint: self.append(#"\\u{\#(String(scalar.value, radix: 16, uppercase: true))}"#)
        default: self.append(String(scalar))
        }
      }
    }
  }
}
