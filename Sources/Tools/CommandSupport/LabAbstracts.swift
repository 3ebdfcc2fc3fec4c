/// The one-line help of the commands in `apus-lab`, which `apus --help` lists too.
package enum LabAbstracts {
  package static let sim: String = "Simulate whole clusters in virtual time with fault injection."
  package static let elections: String = "Compare leader election algorithms under the same faults."
}
