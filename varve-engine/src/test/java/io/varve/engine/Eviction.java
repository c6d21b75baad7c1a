// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Does to this process what GlusterFS does to a host that it has given up on: the locks pass on,
/// and the descriptors that held them never read, write or lock again. Other descriptors, new ones,
/// and plain renames and deletes keep working, which is the worst that a qualifying store allows.
public final class Eviction {
  private static final int O_PATH = 0x200000;
  private static final int O_CLOEXEC = 0x80000;
  private static final MethodHandle OPEN =
      function("open", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_INT));
  private static final MethodHandle DUP3 =
      function("dup3", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT));
  private static final MethodHandle CLOSE =
      function("close", FunctionDescriptor.of(JAVA_INT, JAVA_INT));

  private Eviction() {}

  @SuppressWarnings("restricted")
  private static MethodHandle function(String name, FunctionDescriptor type) {
    Linker linker = Linker.nativeLinker();
    return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type);
  }

  /// Disables the descriptors that hold a lock on a file below `folder`, and returns those files.
  /// No thread may close one of them meanwhile.
  public static List<Path> evict(Path folder) throws IOException {
    Path real = folder.toRealPath();
    List<Path> evicted = new ArrayList<>();
    for (Path link : TestBed.files(Path.of("/proc/self/fd"))) {
      String number = link.getFileName().toString();
      try {
        Path file = Files.readSymbolicLink(link);
        if (file.startsWith(real)
            && Files.readString(Path.of("/proc/self/fdinfo", number)).contains("OFDLCK")) {
          disable(link, Integer.parseInt(number));
          evicted.add(file);
        }
      } catch (NoSuchFileException _) {
        // The descriptor of the listing itself.
      }
    }
    return evicted;
  }

  /// Replaces the descriptor by an `O_PATH` one of the same file, which supports only `fstat`.
  private static void disable(Path link, int number) {
    try (Arena arena = Arena.ofConfined()) {
      int dead = (int) OPEN.invokeExact(arena.allocateFrom(link.toString()), O_PATH | O_CLOEXEC);
      if (dead < 0
          || (int) DUP3.invokeExact(dead, number, O_CLOEXEC) < 0
          || (int) CLOSE.invokeExact(dead) < 0) {
        throw new IllegalStateException("cannot replace " + link);
      }
    } catch (Throwable e) {
      throw new AssertionError(e);
    }
  }
}
