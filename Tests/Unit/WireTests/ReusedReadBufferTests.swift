import NIOCore
import Testing
import Wire

struct ReusedReadBufferTests {
  @Test(arguments: [1, 3, 7, 104, 1000])
  func aReleasedBufferIsReusedWithoutACopy(readSize: Int) {
    let sent = (1...20).map { [UInt8](repeating: UInt8($0), count: $0 * 100) }
    var stream = ByteBuffer()
    for frame in sent {
      stream.writeInteger(Int32(frame.count))
      stream.writeBytes(frame)
    }
    var splitter = FrameSplitter(frameByteCountMax: 4096)
    var buffer = ByteBufferAllocator().buffer(capacity: readSize)
    var received: [[UInt8]] = []
    var addresses: Set<Int> = []
    while stream.readableBytes > 0, let bytes = stream.readBytes(length: min(readSize, stream.readableBytes)) {
      buffer.clear()
      buffer.writeBytes(bytes)
      addresses.insert(buffer.withUnsafeReadableBytes { Int(bitPattern: $0.baseAddress) })
      splitter.receive(buffer)
      while case .frame(let frame) = splitter.next() { received.append(Array(frame.readableBytesView)) }
      splitter.releaseReceivedBuffer()
    }
    #expect(received == sent)
    #expect(addresses.count == 1)
  }
}
