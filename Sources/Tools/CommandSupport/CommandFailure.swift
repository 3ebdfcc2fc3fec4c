/// Why a command could not do what it was asked, where the command line was not what was wrong: exit code 1.
package struct CommandFailure: Error, CustomStringConvertible {
  package var description: String
  package init(_ description: String) { self.description = description }
}
