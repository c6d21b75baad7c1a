// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/// Reports what any thread or process does to some files, through inotify. Unlike Java's
/// `WatchService`, it also reports that a file was opened or read.
public final class FileWatch implements Closeable {
  private static final int NONBLOCK_AND_CLOEXEC = 0x80800;

  /// Access, modify, attrib, open, move, create and delete.
  private static final int EVENTS = 0x3e7;

  private static final int EVENT_HEADER = 16;

  private final MethodHandle read =
      function("read", ValueLayout.JAVA_INT, ValueLayout.ADDRESS, ValueLayout.JAVA_LONG);
  private final MemorySegment buffer = Arena.ofAuto().allocate(1 << 16, Long.BYTES);
  private final Map<Integer, Path> watched = new HashMap<>();
  private final int descriptor;

  /// @param paths files, or directories whose entries are watched too
  public FileWatch(Path... paths) throws IOException {
    descriptor = call(function("inotify_init1", ValueLayout.JAVA_INT), NONBLOCK_AND_CLOEXEC);
    MethodHandle add =
        function(
            "inotify_add_watch", ValueLayout.JAVA_INT, ValueLayout.ADDRESS, ValueLayout.JAVA_INT);
    for (Path path : paths) {
      int watch = call(add, descriptor, Arena.ofAuto().allocateFrom(path.toString()), EVENTS);
      if (watch < 0) {
        close();
        throw new IOException(path + ": inotify cannot watch it");
      }
      watched.put(watch, path);
    }
  }

  /// The files that were accessed since the last call.
  public Set<Path> drain() {
    Set<Path> accessed = new HashSet<>();
    int length;
    while ((length = call(read, descriptor, buffer, buffer.byteSize())) > 0) {
      for (int at = 0; at < length; ) {
        Path path = watched.get(buffer.get(ValueLayout.JAVA_INT, at));
        if (path == null) {
          throw new IllegalStateException("inotify has dropped events");
        }
        int name = buffer.get(ValueLayout.JAVA_INT, at + 12L);
        at += EVENT_HEADER;
        accessed.add(name == 0 ? path : path.resolve(buffer.getString(at)));
        at += name;
      }
    }
    return accessed;
  }

  private static MethodHandle function(String name, ValueLayout... parameters) {
    Linker linker = Linker.nativeLinker();
    return linker.downcallHandle(
        linker.defaultLookup().findOrThrow(name),
        FunctionDescriptor.of(ValueLayout.JAVA_INT, parameters));
  }

  private static int call(MethodHandle function, Object... arguments) {
    try {
      return (Integer) function.invokeWithArguments(arguments);
    } catch (Throwable e) {
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    call(function("close", ValueLayout.JAVA_INT), descriptor);
  }
}
