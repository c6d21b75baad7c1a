// SPDX-License-Identifier: Apache-2.0

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.Path;

/// What a command costs all processes of a PID namespace, which includes libvirtd and QEMU.
///
/// @param cpu seconds
/// @param elapsed seconds
/// @param read MiB, also from the page cache
/// @param peak MB of the command's largest process
record JobCost(double cpu, double elapsed, double read, double peak) {
  private static final int RUSAGE_CHILDREN = -1;
  private static final double TICKS_PER_SECOND = 100;
  private static final Path PEAK = Path.of("/run/peak");

  static JobCost of(String command) throws IOException, InterruptedException {
    JobCost before = total();
    JobHost.run("/usr/bin/time", "-qo", PEAK.toString(), "-f%M", "sh", "-ec", command);
    JobCost after = total();
    return new JobCost(
        after.cpu - before.cpu,
        after.elapsed - before.elapsed,
        after.read - before.read,
        Long.parseLong(Files.readString(PEAK).strip()) * 1024 / 1e6);
  }

  /// Leaves out the CPU time of this process.
  private static JobCost total() throws IOException {
    double elapsed = System.nanoTime() / 1e9;
    long[] children = call("getrusage", RUSAGE_CHILDREN);
    double cpu = children[0] + children[2] + (children[1] + children[3]) / 1e6;
    long read = 0;
    for (ProcessHandle process : ProcessHandle.allProcesses().toList()) {
      Path folder = Path.of("/proc/" + process.pid());
      try {
        read += Long.parseLong(Files.readAllLines(folder.resolve("io")).getFirst().split(" ")[1]);
        if (!process.equals(ProcessHandle.current())) {
          cpu += cpu(process, Files.readString(folder.resolve("stat")));
        }
      } catch (IOException e) {
        // The parent of a process that has ended has its counts.
        if (process.isAlive()) {
          throw e;
        }
      }
    }
    return new JobCost(cpu, elapsed, read / 1048576.0, 0);
  }

  /// Of a process and the children that it has reaped. Its CPU clock is finer than its ticks.
  private static double cpu(ProcessHandle process, String stat) {
    String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
    long[] own = call("clock_gettime", (~(int) process.pid() << 3) | 2);
    long reaped = Long.parseLong(fields[13]) + Long.parseLong(fields[14]);
    return own[0] + own[1] / 1e9 + reaped / TICKS_PER_SECOND;
  }

  /// Calls a C function that fills a struct of longs, which stays zero if the process is gone.
  private static long[] call(String function, int which) {
    Linker linker = Linker.nativeLinker();
    MethodHandle handle =
        linker.downcallHandle(
            linker.defaultLookup().findOrThrow(function),
            FunctionDescriptor.ofVoid(JAVA_INT, ADDRESS));
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment struct = arena.allocate(JAVA_LONG, 18);
      handle.invokeExact(which, struct);
      return struct.toArray(JAVA_LONG);
    } catch (Throwable e) {
      throw new IllegalStateException(function, e);
    }
  }
}
