// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.Pause;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.image.threads.Together;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/// A file beside the server's sockets, which holds the address of a guest while that may be frozen.
///
/// The program that freezes or thaws the guest locks the file. An address in a file without a lock
/// was left, and the server thaws that guest. The file is emptied and never deleted, so that all
/// programs lock the same one.
///
/// The journal cannot do this. The server recovers a disk before it opens it, and a guest has to
/// write to its disks in order to thaw.
public final class GuestMarker implements Closeable {
  private static final String SUFFIX = ".frozen";
  private static final Duration BETWEEN_ATTEMPTS = Duration.ofMillis(50);
  private static final int ATTEMPTS = 120;

  private final Path file;
  private final Fd fd;

  private GuestMarker(Path file, Fd fd) {
    this.file = file;
    this.fd = fd;
  }

  private static Path file(GuestAddress vm) {
    UUID name = UUID.nameUUIDFromBytes(vm.guest().getBytes(StandardCharsets.UTF_8));
    return vm.socket().resolveSibling(name + SUFFIX);
  }

  /// Waits for a server that is thawing the guest. Null if another program keeps the lock.
  static @Nullable GuestMarker take(GuestAddress vm) throws IOException {
    Path file = file(vm);
    if (Files.notExists(file)) {
      Ownership server = Ownership.of(vm.socket());
      server.giveTo(Files.createFile(file));
    }
    GuestMarker note = take(file);
    for (int i = 0; note == null && i < ATTEMPTS; i++) {
      Pause.REAL.pause(BETWEEN_ATTEMPTS);
      note = take(file);
    }
    return note;
  }

  private static @Nullable GuestMarker take(Path file) throws IOException {
    Fd fd = Fd.open(file, 0, OpenFlag.WRITE, OpenFlag.NO_FOLLOW);
    boolean taken = false;
    try {
      taken = new FileLocks(fd).tryExclusive(0, 1);
      return taken ? new GuestMarker(file, fd) : null;
    } finally {
      if (!taken) {
        fd.close();
      }
    }
  }

  boolean isSet() throws IOException {
    return Files.size(file) > 0;
  }

  /// Needs no flush: a guest does not outlive the host.
  void set(String guest) throws IOException {
    fd.pwrite(0, ByteBuffer.wrap(guest.getBytes(StandardCharsets.UTF_8)));
  }

  void clear() throws IOException {
    fd.ftruncate(0);
  }

  /// Thaws the guests that were left frozen, as far as they answer. Returns their addresses.
  ///
  /// @param folder of the server's sockets
  public static List<String> thawAllLeft(Path folder) throws IOException {
    List<String> thawed = new CopyOnWriteArrayList<>();
    List<Path> notes = new ArrayList<>();
    try (var files = Files.newDirectoryStream(folder, "*" + SUFFIX)) {
      files.forEach(notes::add);
    }
    // No guest waits for another one that fails, or does not answer.
    Together.each(
        notes,
        file -> {
          String guest = Files.readString(file);
          if (!guest.isEmpty() && thawLeft(file, guest)) {
            thawed.add(guest);
          }
        });
    return thawed;
  }

  /// Thaws one guest, if it was left frozen and answers.
  public static void thawLeft(GuestAddress vm) throws IOException {
    if (Files.exists(file(vm))) {
      thawLeft(file(vm), vm.guest());
    }
  }

  /// Takes the monitor before the lock, as a snapshot does.
  private static boolean thawLeft(Path file, String guest) throws IOException {
    if (!isLeft(file)) {
      return false;
    }
    try (RunningVm vm = reach(guest);
        GuestMarker note = take(file)) {
      if (note == null || !note.isSet() || (vm != null && !vm.thaw())) {
        return false;
      }
      note.clear();
      return true;
    } catch (VmException _) {
      // The note stays for the server's next look.
      return false;
    }
  }

  private static boolean isLeft(Path file) throws IOException {
    try (GuestMarker note = take(file)) {
      return note != null && note.isSet();
    }
  }

  /// Null if the VM has ended.
  private static @Nullable RunningVm reach(String guest) throws VmException {
    try {
      return VmLinks.connect(guest);
    } catch (VmGoneException _) {
      return null;
    }
  }

  @Override
  public void close() throws IOException {
    fd.close();
  }
}
