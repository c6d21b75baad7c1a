// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.VmCloneOutcome;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Creates VM clones whose guests get their own identity.
public interface VmTemplates {
  /// Changes the guest once for all clones. Both methods get a qcow2 file for each disk.
  interface Preparation {
    /// Refuses a guest that cannot be prepared. It must not write to the files.
    void check(List<Path> snapshot) throws IOException;

    /// Changes overlays of the snapshot, and closes them.
    void apply(List<Path> overlays) throws IOException;

    /// The text from which the caller creates it again, when a clone moves to another version.
    default String settings() {
      return "default";
    }
  }

  /// Refuses a guest before it is cloned.
  interface GuestCheck {
    GuestCheck NONE = _ -> {};

    /// @param snapshot its address on each disk
    void require(List<DiskAddress> snapshot) throws IOException;
  }

  /// @param seeds returns the raw image of a clone's NoCloud seed, by the clone's name. It becomes
  ///   the clone's last disk, in place of any seed of the original
  /// @param needsDefinition refuse an original whose clones Varve could not start
  /// @param pool the pool of the new disks; null for the pools of their originals
  /// @param instant a job flattens each fast clone, and the VM can start meanwhile
  /// @param restricted see [io.varve.engine.vm.SnapshotDefinition.Trust#RESTRICTED]
  /// @param expires see [io.varve.engine.model.VmCloneSpec#expires]
  /// @param network see [io.varve.engine.model.VmCloneSpec#network]
  /// @param resume the clones get the hardware that the snapshot's memory needs, and are refused if
  ///   [CloneUpkeep#resume] could not start them
  record Setup(
      @Nullable Function<String, byte[]> seeds,
      @Nullable Preparation preparation,
      boolean needsDefinition,
      @Nullable String pool,
      boolean instant,
      boolean restricted,
      @Nullable Instant expires,
      @Nullable String network,
      GuestCheck check,
      boolean resume) {
    public static final Setup EXACT_COPY = new Setup(null, null, false);

    public Setup(
        @Nullable Function<String, byte[]> seeds,
        @Nullable Preparation preparation,
        boolean needsDefinition) {
      this(
          seeds,
          preparation,
          needsDefinition,
          null,
          false,
          false,
          null,
          null,
          GuestCheck.NONE,
          false);
    }

    public Setup withStorage(@Nullable String newPool, boolean isInstant) {
      return new Setup(
          seeds,
          preparation,
          needsDefinition,
          newPool,
          isInstant,
          restricted,
          expires,
          network,
          check,
          resume);
    }

    public Setup withRestriction(boolean isRestricted) {
      return new Setup(
          seeds,
          preparation,
          needsDefinition,
          pool,
          instant,
          isRestricted,
          expires,
          network,
          check,
          resume);
    }

    public Setup withOptions(
        @Nullable Instant newExpires, @Nullable String newNetwork, GuestCheck newCheck) {
      return new Setup(
          seeds,
          preparation,
          needsDefinition,
          pool,
          instant,
          restricted,
          newExpires,
          newNetwork,
          newCheck,
          resume);
    }

    public Setup withResume(boolean resumes) {
      return new Setup(
          seeds,
          preparation,
          needsDefinition,
          pool,
          instant,
          restricted,
          expires,
          network,
          check,
          resumes);
    }
  }

  /// Like [io.varve.engine.Vms#clone], with the same guarantees after a failure or a crash.
  List<VmCloneOutcome> clone(
      String vm, @Nullable String snapshot, List<String> names, boolean full, Setup setup);
}
