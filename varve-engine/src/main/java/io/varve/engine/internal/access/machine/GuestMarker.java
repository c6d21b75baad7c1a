// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.Pause;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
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
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/// A marker file in the server's socket directory that is non-empty while a snapshot may have
/// frozen or paused a guest. Its lines are the guest's address and its [Duty]s; earlier versions
/// wrote the address alone, which means [Duty#THAW].
///
/// The process that operates on the guest locks the file. If a file is not locked, the server
/// performs the recovery actions that it lists. The file is emptied and never deleted, so that all
/// processes lock the same one.
///
/// A snapshot of several VMs has such markers in the home, and its own watchdog process.
///
/// The journal cannot replace this file: the server recovers a disk before it opens it, and a guest
/// needs its disks in order to thaw or resume.
public final class GuestMarker implements Closeable {
  private static final String SUFFIX = ".frozen";
  private static final Duration RETRY_INTERVAL = Duration.ofMillis(50);
  private static final int ATTEMPTS = 120;

  /// A recovery action that the guest needs after an interrupted snapshot. The names are stored.
  public enum Duty {
    /// Its hypervisor may still be switching layers or saving memory.
    SETTLE,
    /// Like `SETTLE`, and the guest must be resumed because it was running before.
    RESUME,
    THAW
  }

  private final Path file;
  private final Fd fd;

  private GuestMarker(Path file, Fd fd) {
    this.file = file;
    this.fd = fd;
  }

  private static Path file(GuestAddress vm) {
    return vm.socket().resolveSibling(fileName(vm.guest()));
  }

  private static String fileName(String guest) {
    return UUID.nameUUIDFromBytes(guest.getBytes(StandardCharsets.UTF_8)) + SUFFIX;
  }

  /// Locks the marker, waiting for a server that is recovering the guest. Returns null if another
  /// process still holds the lock after the last attempt.
  static @Nullable GuestMarker take(GuestAddress vm) throws IOException {
    Path file = file(vm);
    if (Files.notExists(file)) {
      Ownership server = Ownership.of(vm.socket());
      server.giveTo(Files.createFile(file));
    }
    return await(file);
  }

  /// Like [#take(GuestAddress)], in a folder that the caller owns.
  public static @Nullable GuestMarker take(Path folder, String guest) throws IOException {
    Path file = folder.resolve(fileName(guest));
    Files.write(file, new byte[0], StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    return await(file);
  }

  private static @Nullable GuestMarker await(Path file) throws IOException {
    GuestMarker marker = take(file);
    for (int i = 0; marker == null && i < ATTEMPTS; i++) {
      Pause.REAL.pause(RETRY_INTERVAL);
      marker = take(file);
    }
    return marker;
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

  public boolean isSet() throws IOException {
    return Files.size(file) > 0;
  }

  /// Fills an empty marker. Needs no flush, because a guest does not outlive the host.
  public void set(String guest, Set<Duty> duties) throws IOException {
    StringBuilder text = new StringBuilder(guest);
    duties.forEach(duty -> text.append('\n').append(duty.name()));
    fd.pwrite(0, ByteBuffer.wrap(text.toString().getBytes(StandardCharsets.UTF_8)));
  }

  public void clear() throws IOException {
    fd.ftruncate(0);
  }

  /// Performs the recorded recovery actions, and clears the marker. Returns false if the guest has
  /// not thawed yet.
  public boolean discharge(RunningVm guest) throws IOException {
    if (!isSet()) {
      return true;
    }
    List<String> duties = Files.readString(file).lines().skip(1).toList();
    boolean resume = duties.contains(Duty.RESUME.name());
    if (resume || duties.contains(Duty.SETTLE.name())) {
      guest.recover(List.of(), false);
    }
    if (resume && guest.state() == VmState.PAUSED) {
      guest.resume();
    }
    if ((duties.isEmpty() || duties.contains(Duty.THAW.name())) && !guest.thaw()) {
      return false;
    }
    clear();
    return true;
  }

  /// Resumes and thaws the guests of interrupted snapshots that respond. Returns their addresses.
  ///
  /// @param folder the server's socket directory
  public static List<String> releaseAll(Path folder) throws IOException {
    List<String> released = new CopyOnWriteArrayList<>();
    List<Path> markers = new ArrayList<>();
    try (var files = Files.newDirectoryStream(folder, "*" + SUFFIX)) {
      files.forEach(markers::add);
    }
    // In parallel, so that a failing or unresponsive guest does not delay the others.
    Together.each(
        markers,
        file -> {
          String guest = Files.readString(file).lines().findFirst().orElse("");
          if (!guest.isEmpty() && release(file, guest)) {
            released.add(guest);
          }
        });
    return released;
  }

  /// True if the guest needs a recovery action that no process is working on.
  public static boolean isAbandoned(Path folder, String guest) throws IOException {
    Path file = folder.resolve(fileName(guest));
    return Files.exists(file) && isAbandoned(file);
  }

  /// Like [#isAbandoned(Path, String)], for any guest.
  public static boolean isAnyAbandoned(Path folder) throws IOException {
    try (var files = Files.newDirectoryStream(folder, "*" + SUFFIX)) {
      for (Path file : files) {
        if (isAbandoned(file)) {
          return true;
        }
      }
      return false;
    }
  }

  /// Like [#releaseAll], for one guest.
  public static void release(RegisteredVm entry) throws IOException {
    GuestAddress vm = GuestAddress.parse(entry.address());
    if (vm != null && Files.exists(file(vm))) {
      release(file(vm), vm.guest());
    }
  }

  /// Connects to the monitor before it locks the marker, in the same order as a snapshot.
  private static boolean release(Path file, String guest) throws IOException {
    if (!isAbandoned(file)) {
      return false;
    }
    try (RunningVm vm = connectOrNull(guest);
        GuestMarker marker = take(file)) {
      if (marker == null || !marker.isSet()) {
        return false;
      }
      if (vm == null) {
        marker.clear();
        return true;
      }
      return marker.discharge(vm);
    } catch (VmException _) {
      // The marker stays for the server's next check.
      return false;
    }
  }

  private static boolean isAbandoned(Path file) throws IOException {
    try (GuestMarker marker = take(file)) {
      return marker != null && marker.isSet();
    }
  }

  /// Returns null if the VM is no longer running and has no stored definition.
  private static @Nullable RunningVm connectOrNull(String guest) throws VmException {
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
