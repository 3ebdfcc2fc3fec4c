extension Unicode.Scalar {
  /// True for characters that can end a line, control a terminal, or hide or reorder text. Logs and commands escape them.
  package var isUnsafeToPrint: Bool {
    if self.isASCII { return self.value < 0x20 || self.value == 0x7F }
    // Saves the lookup for European and East Asian text.
    if (0xAE..<0x600).contains(self.value) || (0x2070..<0xFEFF).contains(self.value) { return false }
    switch self.properties.generalCategory {
    case .control, .format, .lineSeparator, .paragraphSeparator: return true
    default: return false
    }
  }
}
