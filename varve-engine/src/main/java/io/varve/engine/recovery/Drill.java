// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import io.varve.engine.model.VmCloneChange;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A rehearsal of a host's restore; see [Verifications#drill].
///
/// @param source names it in the report
/// @param pool receives the temporary disks
/// @param libvirt the daemon's URI; null for the system's
/// @param memoryBytes what the guests of one batch may have together; null for most of what is
///   available
/// @param sourceIntact false if the source could not be listed completely
public record Drill(
    String source,
    String pool,
    @Nullable String libvirt,
    @Nullable Long memoryBytes,
    List<Vm> vms,
    boolean sourceIntact) {
  /// Finds a VM in the source.
  public interface Source {
    /// The drill replaces its name and its mode.
    Restores.Spec select() throws IOException;

    Restores.Transport transport(Restores.Spec restore);
  }

  /// @param test the VM's name, and the sign that it has booted
  /// @param hasDomain false if the source has only its disks
  public record Vm(Verifications.Spec test, boolean hasDomain, Source source) {}

  public enum Outcome {
    BOOTED,
    /// Its disks were restored, and the source has no domain for them.
    DISKS_ONLY,
    NOT_BOOTED,
    NOT_RESTORED,
    /// It was restored and started, and has no way to signal its boot.
    NOT_TESTED;

    public boolean passed() {
      return this == BOOTED || this == DISKS_ONLY;
    }
  }

  /// @param restored null unless its disks were restored
  /// @param boot null unless its batch was started
  /// @param cure may be empty
  public record Result(
      String vm,
      Outcome outcome,
      @Nullable Restored restored,
      @Nullable Boot boot,
      String detail,
      String cure) {}

  public record Restored(String snapshot, Instant taken, Duration duration) {}

  /// @param batch counts from 1
  /// @param changes how the temporary VM differed from the stored definition
  public record Boot(int batch, Duration duration, List<VmCloneChange> changes) {}

  /// @param time when it began
  /// @param outdated it was run by a version that could boot one VM in place of another, so no VM
  ///   counts as passed
  public record Summary(
      String source, Instant time, int vms, int passed, boolean sourceIntact, boolean outdated) {}

  /// @param networked false if the guests had no network interfaces
  public record Report(
      Summary summary, Duration duration, long memoryBytes, boolean networked, List<Result> vms) {}
}
