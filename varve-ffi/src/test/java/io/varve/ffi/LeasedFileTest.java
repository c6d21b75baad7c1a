// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.kernel.Kernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Files that a server has leased to a client: an NFS delegation, an oplock of Samba. Here the test
/// holds the lease.
@Timeout(60)
class LeasedFileTest {
  private static final int F_SETOWN = 8;
  private static final int F_SETLEASE = 1024;
  private static final int F_GETLEASE = 1025;
  private static final int F_WRLCK = 1;
  private static final int F_UNLCK = 2;

  @TempDir Path folder;

  @Test
  void waitsUntilTheLeaseIsGivenBack() throws Exception {
    Path file = Files.createFile(folder.resolve("f"));
    try (Fd holder = Fd.open(file, 0, OpenFlag.WRITE);
        ExecutorService opener = Executors.newSingleThreadExecutor()) {
      lease(holder);
      Future<Fd> opened = opener.submit(() -> Fd.open(file, 0, OpenFlag.NONBLOCK));
      // The kernel tells the type that the lease is to have, once another program wants the file.
      while (!opened.isDone() && fcntl(holder, F_GETLEASE, 0) == F_WRLCK) {
        Thread.sleep(1);
      }
      fcntl(holder, F_SETLEASE, F_UNLCK);

      opened.get().close();
    }
  }

  @Test
  void neverWaitsForTheOtherEndOfAFifo() throws IOException {
    Path fifo = folder.resolve("fifo");
    Assumptions.assumeTrue(made(fifo), "no mkfifo");

    try (Fd fd = Fd.open(fifo, 0, OpenFlag.NONBLOCK)) {
      assertThat(fd.stat().typeName()).isEqualTo("fifo");
    }
  }

  private static boolean made(Path fifo) throws IOException {
    try {
      return new ProcessBuilder("mkfifo", fifo.toString()).start().waitFor() == 0;
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  private static void lease(Fd holder) throws IOException {
    try {
      fcntl(holder, F_SETLEASE, F_WRLCK);
    } catch (SystemCallException e) {
      Assumptions.abort("no leases in " + e.getMessage());
    }
    // Otherwise the signal that asks for the lease would end this process.
    fcntl(holder, F_SETOWN, 0);
  }

  private static long fcntl(Fd fd, int command, int argument) throws IOException {
    return fd.call("fcntl", number -> Kernel.fcntl(number, command, argument));
  }
}
