// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/// Calls the functions of `libvirt.so.0`. Thread-safe.
///
/// All calls share one signature, because the linker generates a dozen classes for each at every
/// start. On x86-64 and AArch64, each integer or pointer takes one register or stack slot, and a
/// function ignores those that it does not declare.
///
/// A function returns a null pointer or -1 after an error. The error belongs to the operating
/// system's thread, so it is read right after the call, before a virtual thread could move to
/// another carrier.
final class Library {
  static final String FILE = "libvirt.so.0";

  /// Distributions ship it in the package of [#FILE]. It is loaded on first use.
  static final String QEMU_FILE = "libvirt-qemu.so.0";

  private static final MethodHandle DOWNCALL =
      Linker.nativeLinker()
          .downcallHandle(
              FunctionDescriptor.of(
                  JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG,
                  JAVA_LONG, JAVA_LONG));

  /// Empty if the host has no libvirt.
  static final Optional<Library> FOUND = find(FILE);

  private final Map<Call, MemorySegment> addresses = new ConcurrentHashMap<>();

  private Library(SymbolLookup libvirt) {
    SymbolLookup libc = Linker.nativeLinker().defaultLookup();
    for (Call call : Call.values()) {
      if (!call.symbol.startsWith("virDomainQemu")) {
        addresses.put(call, (call == Call.FREE ? libc : libvirt).findOrThrow(call.symbol));
      }
    }
    // Without a handler, libvirt prints each error. This one does nothing and needs no upcall.
    invoke(Call.SET_ERROR_HANDLER, MemorySegment.NULL, libc.findOrThrow("getpid"));
  }

  static Optional<Library> find(String file) {
    try {
      return Optional.of(new Library(SymbolLookup.libraryLookup(file, Arena.global())));
    } catch (IllegalArgumentException | NoSuchElementException _) {
      return Optional.empty();
    }
  }

  /// Loads a function of [#QEMU_FILE], which must precede its first call.
  void loadQemuFunction(Call call) throws LibvirtException {
    try {
      addresses.computeIfAbsent(
          call,
          _ -> SymbolLookup.libraryLookup(QEMU_FILE, Arena.global()).findOrThrow(call.symbol));
    } catch (IllegalArgumentException | NoSuchElementException _) {
      throw new LibvirtException(
          LibvirtException.OPERATION_INVALID,
          "%s is not installed, or lacks %s".formatted(QEMU_FILE, call.symbol));
    }
  }

  /// Returns the raw result. If the function returns an `int`, only the low 32 bits are defined.
  ///
  /// @param arguments integers, and native segments that the caller keeps allocated
  long invoke(Call call, Object... arguments) {
    if (arguments.length != call.parameters) {
      throw new IllegalArgumentException(call.symbol + " takes " + call.parameters + " arguments");
    }
    long[] words = new long[8];
    for (int i = 0; i < arguments.length; i++) {
      words[i] =
          arguments[i] instanceof MemorySegment segment
              ? segment.address()
              : ((Number) arguments[i]).longValue();
    }
    try {
      return (long)
          DOWNCALL.invokeExact(
              addresses.get(call),
              words[0],
              words[1],
              words[2],
              words[3],
              words[4],
              words[5],
              words[6],
              words[7]);
    } catch (RuntimeException | Error e) {
      throw e;
    } catch (Throwable impossible) {
      throw new LinkageError(call.symbol, impossible);
    }
  }

  /// Calls a function that returns null after an error.
  MemorySegment pointer(Call call, Object... arguments) throws LibvirtException {
    long result = invoke(call, arguments);
    if (result == 0) {
      throw error();
    }
    return MemorySegment.ofAddress(result);
  }

  /// Copies and frees the string that a function allocates.
  String takeText(Call call, Object... arguments) throws LibvirtException {
    MemorySegment string = pointer(call, arguments);
    try {
      return text(string);
    } finally {
      invoke(Call.FREE, string);
    }
  }

  /// Calls a function that returns -1 after an error.
  int number(Call call, Object... arguments) throws LibvirtException {
    return checked((int) invoke(call, arguments));
  }

  /// Throws this thread's last error if `result` is negative.
  int checked(int result) throws LibvirtException {
    if (result < 0) {
      throw error();
    }
    return result;
  }

  private LibvirtException error() {
    int code = (int) invoke(Call.ERROR_CODE);
    return new LibvirtException(code, text(MemorySegment.ofAddress(invoke(Call.ERROR_MESSAGE))));
  }

  /// Copies a C string.
  static String text(MemorySegment string) {
    return string.address() == 0 ? "" : string.reinterpret(Long.MAX_VALUE).getString(0);
  }
}
