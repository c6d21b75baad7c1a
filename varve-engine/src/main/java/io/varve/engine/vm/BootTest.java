// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.io.Closeable;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// How to decide whether a temporary VM has booted.
///
/// @param uuid of the temporary VM
/// @param pattern to find on its serial console; null to wait for its guest agent
/// @param variables a free path for its UEFI variables
/// @param started called once the VM has its files open, so that they can be unlinked
/// @param waiting called before each wait for the guest; it throws to cancel the test
/// @param batch null unless it is part of a drill
public record BootTest(
    UUID uuid,
    @Nullable Pattern pattern,
    Duration timeout,
    Path variables,
    Closeable started,
    Runnable waiting,
    @Nullable Batch batch) {
  /// The VMs that boot together. Each keeps running until all have a result, because the others may
  /// need its services.
  public interface Batch {
    /// From [VmFactory#startIsolatedNetwork]; null to remove the VM's network interfaces.
    @Nullable String network();

    /// Reports that this VM has a result. Idempotent.
    void decided();

    boolean isComplete();

    /// Throws if the drill was cancelled.
    void requireWanted();
  }

  /// In a result's detail, everything after this was written by the guest. Pools store it, so it
  /// must not change.
  public static final String GUEST_TEXT = "; the console's last line: ";

  /// @param detail what showed that the guest is up, or why it is not
  /// @param changes how the temporary VM differed from its definition
  /// @param inconclusive it was still running at the timeout, and neither a pattern nor its own
  ///   definition gave it a way to signal its boot
  public record Result(
      boolean passed, String detail, List<VmCloneChange> changes, boolean inconclusive) {
    public Result(boolean passed, String detail, List<VmCloneChange> changes) {
      this(passed, detail, changes, false);
    }
  }
}
