import AccessControl

/// The file system as the translation of container variables sees it.
public protocol ContainerFiles: ConfigFiles {
  /// Also true if permissions hide the answer, so that an unreadable file is reported instead of skipped.
  func exists(_ path: String) -> Bool
}

/// What the variables and mounted files of the apache/kafka, Confluent and Bitnami images mean for a node.
///
/// Precedence, lowest first: `mountedFile`, `settings`, `--config`, `environment`, `--set`.
public struct ContainerConfig: Sendable {
  public struct Setting: Sendable {
    public var key: String
    public var value: Secret
    /// Nil for a default of the image.
    public var variable: String?
  }

  public var mountedFile: (name: String, text: String)?
  /// One per key. Keys are not validated.
  public var settings: [Setting] = []
  /// The variables to read `APUS_*` from: without those of Kubernetes services, and with the defaults of the `apus` image.
  public var environment: [(name: String, value: String)] = []
  public var problems: [String] = []
  public var notes: [String] = []
  /// Variables that need no warning.
  public var ignored: [(variable: String, reason: String)] = []
  public var clusterID: (value: String, source: String)?
  /// Whether this node bootstraps a dynamic quorum, as with `--standalone`.
  public var isStandalone: Bool = false

  init() {}

  /// `file`, the text of `--config`, and `arguments` only decide which defaults apply.
  public init(
    environment: [(name: String, value: String)], file: String?, arguments: [(key: String, value: String)], files: any ContainerFiles
  ) {
    let context = ContainerContext(environment: environment, file: file, arguments: arguments, files: files)
    ContainerTranslator(context).translate()
    self = context.result
  }
}
