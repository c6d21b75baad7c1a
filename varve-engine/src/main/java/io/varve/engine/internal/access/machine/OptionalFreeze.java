// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotSpec.Quiescing;
import io.varve.engine.vm.GuestControl;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Quiesces a guest if that is possible, because a crash-consistent snapshot is better than none.
public final class OptionalFreeze {

  /// The default freeze timeout of [Quiescing#AUTO].
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private OptionalFreeze() {}

  /// @param failure of the quiesced attempt; null unless the snapshot was repeated
  public record Result<T>(T taken, @Nullable VarveException failure) {
    /// Explains a snapshot that is only crash-consistent.
    public String reason() {
      return failure == null ? "its file systems were not frozen" : failure.reason();
    }
  }

  /// Replaces [Quiescing#AUTO] with the mode for this guest.
  ///
  /// @param skipped receives the reason why a guest that has an agent cannot be frozen
  public static VmSnapshotSpec resolve(
      VmSnapshotSpec spec, GuestControl guest, Consumer<String> skipped) throws VmException {
    if (spec.quiescing() != Quiescing.AUTO) {
      return spec;
    }
    if (!spec.memory() && guest.hasAgent() && guest.state() == VmState.RUNNING) {
      try {
        // VSS announces a backup to the guest's applications, which affects their own backups.
        if (!guest.isWindows()) {
          return spec.withQuiescing(
              Quiescing.ALWAYS, Objects.requireNonNullElse(spec.freezeTimeout(), TIMEOUT));
        }
      } catch (VmException e) {
        skipped.accept(String.valueOf(e.getMessage()));
      }
    }
    return without(spec);
  }

  public static VmSnapshotSpec without(VmSnapshotSpec spec) {
    return spec.withQuiescing(Quiescing.NEVER, null);
  }

  /// Takes a snapshot. If a quiesced one fails, takes it again without the freeze.
  public static <T> Result<T> attempt(VmSnapshotSpec spec, Function<VmSnapshotSpec, T> take) {
    try {
      return new Result<>(take.apply(spec), null);
    } catch (AlreadyExistsException | BusyException | CancelledException e) {
      throw e;
    } catch (VarveException failure) {
      if (!spec.quiesce() || failure.code() == ProblemCode.NO_SPACE) {
        throw failure;
      }
      try {
        return new Result<>(take.apply(without(spec)), failure);
      } catch (AlreadyExistsException exists) {
        // The first attempt failed after it had taken the snapshot.
        failure.addSuppressed(exists);
        throw failure;
      }
    }
  }

  /// @param snapshot `@NAME` or `VM@NAME`
  public static String notQuiesced(String snapshot, String reason) {
    return "%s is only crash-consistent, the guest was not quiesced: %s"
        .formatted(snapshot, reason);
  }
}
