import Base
import Broker
import Controller
import Metadata
import Model
import Raft
import Synchronization
import VirtualWorld

/// The metadata images of all nodes agree at equal offsets, and have what operators were told of.
final class MetadataCheck: Sendable {
  private struct State: Sendable {
    /// The first that was seen at an offset, the newest last.
    var images: [(image: MetadataImage, node: NodeID)] = []
    var lastImage: [NodeID: MetadataImage] = [:]
    var newest: MetadataImage?
  }
  private let board: Board
  private let nodes: [SimNode]
  private let state = Mutex(State())
  /// Images of which nodes far behind may yet be asked.
  private static var imagesMax: Int { 400 }

  init(_ nodes: [SimNode], board: Board) { (self.nodes, self.board) = (nodes, board) }

  /// The newest image that any node has published.
  var newest: MetadataImage? { self.state.withLock { $0.newest } }

  func look() {
    for node in self.nodes {
      guard let image = node.life?.broker?.controller.image, image.offset >= .zero else { continue }
      let previous = self.state.withLock { $0.lastImage.updateValue(image, forKey: node.id) }
      if previous?.offset == image.offset { continue }
      if let previous, previous.offset < image.offset, let fault = PartitionCheck.unfinishedFencing(from: previous, to: image) {
        self.board.violate(.oneLeader, fault)
      }
      let other: NodeID? = self.state.withLock { state in
        if let known = state.images.last(where: { $0.image.offset == image.offset }) { return known.image == image ? nil : known.node }
        state.images.append((image, node.id))
        if image.offset > state.newest?.offset ?? .unknown { state.newest = image }
        if state.images.count > Self.imagesMax { state.images.removeFirst(Self.imagesMax / 2) }
        return nil
      }
      if let other { self.board.violate(.sameMetadata, "nodes \(node.id) and \(other) have different metadata at offset \(image.offset)") }
    }
  }

  /// An operator was just told that there is the topic. It is committed then, and whoever decides has read of it.
  func created(_ topic: String) {
    let controllers = self.nodes.compactMap { $0.life?.broker?.controller }
    let term = controllers.map { $0.quorum.machine.term }.max()
    // One that was deposed and does not know it yet has nothing to say.
    let active = controllers.first { $0.isActive && $0.quorum.machine.term == term }
    if let active, active.image.topic(topic) == nil {
      self.board.violate(.durability, "the creation of \(topic) was acknowledged, but the active controller has no such topic")
    }
  }
}
