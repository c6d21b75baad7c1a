// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.pool.JobWaitException;
import io.varve.engine.internal.pool.Problems;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Finds out whether Varve's own server is the program that has a file. It searches all processes,
/// and the answer may be old: no safety rests on it.
public final class ServerUse {
  private ServerUse() {}

  /// True if the server has this layer open as a disk.
  public static boolean writes(Path file) throws IOException {
    return ImageUse.of(file).written()
        && ImageUse.holders(file).stream().anyMatch(ServerUse::isServer);
  }

  /// Why a job waits for other readers of a file. The server's own chains follow a job that it
  /// runs.
  ///
  /// @param otherwise the reason where the server is not the only one
  public static JobWaitException readers(Path file, String otherwise) throws IOException {
    long self = ProcessHandle.current().pid();
    return isOnlyServer(ImageUse.holders(file).stream().filter(each -> each != self).toList())
        ? JobWaitException.forServer("varve serve has its layers open, and runs this job itself")
        : new JobWaitException(otherwise);
  }

  /// Why a job did not get a file, and what ends the wait.
  public static JobWaitException waitAfter(ImageInUseException refusal) {
    Held held = held(refusal);
    if (held == null) {
      return new JobWaitException(Problems.reason(refusal));
    }
    return JobWaitException.forServer(
        held.words()
            + (held.written
                ? ". The server runs this job once the client has left, or the disk has another"
                    + " snapshot"
                : ". This job resumes after that"));
  }

  /// @throws BusyException if the server has the file that a verb did not get
  public static void refuseIfServer(ImageInUseException refusal) {
    Held held = held(refusal);
    if (held != null) {
      throw new BusyException(
          ProblemCode.BUSY,
          held.words(),
          "Shut the VM down or disconnect the NBD client, then try again."
              + (held.written ? "" : " For jobs see 'varve job list'.")
              + " Leave the server running.",
          refusal);
    }
  }

  private record Held(Path file, boolean written) {
    String words() {
      return file
          + ": image is in use: "
          + (written
              ? "varve serve is writing to it for a client"
              : "varve serve has it open for a client or a job");
    }
  }

  private static @Nullable Held held(ImageInUseException refusal) {
    Path file = refusal.file();
    if (file == null) {
      return null;
    }
    try {
      return isOnlyServer(ImageUse.holders(file))
          ? new Held(file, ImageUse.of(file).written())
          : null;
    } catch (IOException _) {
      // The file has gone since.
      return null;
    }
  }

  private static boolean isOnlyServer(List<Long> processes) {
    return processes.size() == 1 && isServer(processes.getFirst());
  }

  private static boolean isServer(long process) {
    return VmLinks.addressesOf(process).stream().anyMatch(OwnServer::is);
  }
}
