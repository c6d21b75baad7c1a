// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmStartedException;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Lets the hook end a read of a domain that is off; see `docs/format/start-record.md`.
///
/// The hook deletes this reader's record, and waits until the lock on it is gone. A thread of its
/// own releases the disks and then that lock, because libvirt answers no call for the domain while
/// its hook runs. Thread-safe.
final class StartSignal implements Closeable {
  private static final Duration POLL = Duration.ofMillis(50);

  /// Opens disks. It must not call libvirt for the domain.
  interface Opener<T> {
    T open() throws IOException;
  }

  private final String domain;
  private @Nullable Path record;
  private @Nullable FileStorage lock;
  private Closeable release = () -> {};
  private boolean started;
  private @Nullable Exception releaseFailure;

  /// It never fires until [#listen].
  StartSignal(String domain) {
    this.domain = domain;
  }

  /// Any start that reaches the hook after this call fires the signal.
  synchronized void listen(Path file) throws IOException {
    StateFolders.install(new byte[0], file);
    try {
      lock = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER);
    } catch (NoSuchFileException e) {
      throw new VmStartedException(domain, e);
    }
    record = file;
    Thread.ofPlatform()
        .daemon()
        .name("start signal")
        .start(() -> {
          while (poll()) {
            LockSupport.parkNanos(POLL.toNanos());
          }
        });
  }

  private synchronized boolean poll() {
    if (record != null && Files.notExists(record)) {
      started = true;
      record = null;
      try (FileStorage _ = lock) {
        release.close();
      } catch (IOException | RuntimeException e) {
        releaseFailure = e;
      }
    }
    return record != null;
  }

  /// Opens disks unless the signal has fired, and makes a start wait for that.
  ///
  /// @param releaser returns what releases them, which runs in another thread
  synchronized <T> T guard(Opener<T> opener, Function<T, Closeable> releaser) throws IOException {
    check();
    T opened = opener.open();
    release = releaser.apply(opened);
    return opened;
  }

  /// Fails once a start has made it release the disks.
  synchronized void check() throws VmStartedException {
    if (started) {
      throw new VmStartedException(domain, releaseFailure);
    }
  }

  /// Call it after the disks were closed.
  @Override
  public synchronized void close() throws IOException {
    Path file = record;
    record = null;
    if (file != null) {
      try (FileStorage _ = lock) {
        Files.deleteIfExists(file);
      }
    }
  }
}
