import RootCommand

/// Everything else is in `RootCommand`: a test that imported this target would inherit its linker flags.
@main
enum EntryPoint {
  static func main() async { await Apus.runProcess() }
}
