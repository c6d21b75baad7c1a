// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.charset.StandardCharsets;

/// Tells the program that started a service how it is: `sd_notify` of systemd, which is one
/// datagram on a unix socket. The JDK has no such sockets.
public final class ServiceNotice {
  private static final int AF_UNIX = 1;
  private static final int SOCK_DGRAM_CLOEXEC = 2 | 0x80000;

  /// Of `sun_path`.
  private static final int LONGEST_NAME = 107;

  private ServiceNotice() {}

  /// Sends lines such as `READY=1`. False if nobody listens there.
  ///
  /// @param socket as `NOTIFY_SOCKET` has it: a path, or `@` and an abstract name
  public static boolean send(String socket, String lines) {
    byte[] name = socket.getBytes(StandardCharsets.UTF_8);
    if (name.length == 0 || name.length > LONGEST_NAME) {
      return false;
    }
    if (name[0] == '@') {
      name[0] = 0;
    }
    Linker linker = Linker.nativeLinker();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment address = arena.allocate(2 + LONGEST_NAME + 1, 2);
      address.set(ValueLayout.JAVA_SHORT, 0, (short) AF_UNIX);
      MemorySegment.copy(name, 0, address, ValueLayout.JAVA_BYTE, 2, name.length);
      byte[] text = lines.getBytes(StandardCharsets.UTF_8);
      MemorySegment message = arena.allocateFrom(ValueLayout.JAVA_BYTE, text);
      int descriptor =
          (int)
              linker
                  .downcallHandle(
                      linker.defaultLookup().findOrThrow("socket"),
                      FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT))
                  .invokeExact(AF_UNIX, SOCK_DGRAM_CLOEXEC, 0);
      if (descriptor < 0) {
        return false;
      }
      long sent =
          (long)
              linker
                  .downcallHandle(
                      linker.defaultLookup().findOrThrow("sendto"),
                      FunctionDescriptor.of(
                          JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT))
                  .invokeExact(
                      descriptor, message, (long) text.length, 0, address, 2 + name.length);
      int closed =
          (int)
              linker
                  .downcallHandle(
                      linker.defaultLookup().findOrThrow("close"),
                      FunctionDescriptor.of(JAVA_INT, JAVA_INT))
                  .invokeExact(descriptor);
      return sent == text.length && closed == 0;
    } catch (Throwable e) {
      throw new IllegalStateException("cannot call the C library", e);
    }
  }
}
