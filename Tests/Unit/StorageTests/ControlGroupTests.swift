import Testing

@testable import PosixDisk

@Suite struct ControlGroupTests {
  @Test func aSystemdServiceHasTheLowestLimitsOfItsPath() {
    let files = [
      "/proc/self/cgroup": "0::/system.slice/apus.service\n",
      "/proc/self/mountinfo": "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n35 24 0:30 / /c rw shared:9 - cgroup2 cgroup2 rw\n",
      "/c/system.slice/cpu.max": "max 100000\n", "/c/system.slice/apus.service/cpu.max": "150000 100000\n",
      "/c/system.slice/memory.max": "max\n", "/c/system.slice/memory.high": "4096\n", "/c/system.slice/memory.stat": "anon 7\nfile 9\n",
      "/c/system.slice/apus.service/memory.max": "8192\n",
    ]
    let group = ControlGroup { files[$0] }
    #expect(group.processorCount == 2 && group.memoryByteCount == 4096 && group.usedByteCount == 7)
  }

  @Test func aContainerOfVersion1HasItsOwnGroupMounted() {
    let files = [
      "/proc/self/cgroup": "5:cpuset:/\n4:memory:/docker/1\n2:cpu,cpuacct:/docker/1\n0::/\n",
      "/proc/self/mountinfo": "3 2 0:3 /docker/1 /c ro - cgroup cgroup rw,cpu,cpuacct\n4 2 0:4 /docker/1 /m ro - cgroup cgroup rw,memory\n",
      "/c/cpu.cfs_quota_us": "50000\n", "/c/cpu.cfs_period_us": "100000\n", "/m/memory.limit_in_bytes": "9223372036854771712\n",
    ]
    let group = ControlGroup { files[$0] }
    #expect(group.processorCount == 1 && group.memoryByteCount == nil)
    #expect(ControlGroup { _ in nil }.processorCount == nil)
  }
}
