// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.VarveException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Undo;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Reverts a VM, with its definition and optionally its memory. Every method may be called from any
/// thread and throws [io.varve.engine.VarveException].
public interface VmRollbacks {
  /// @param keepAs first saves the current state under this name
  /// @param keepUntil when that snapshot expires. Without `keepAs`, the revert chooses a name, and
  ///   keeps the state only if it has changes and can be kept. If both are null, it is discarded
  /// @param resume starts the guest from the snapshot's memory
  /// @param restart boots the guest if it was running
  /// @param definition refuses a snapshot without a definition, and stores that even if it equals
  ///   the VM's
  /// @param trusted skips the allow-list for a definition from a replica or a shared pool
  /// @param keepDefinition the VM keeps its definition. By default it gets the snapshot's
  /// @param restricted see [SnapshotDefinition.Trust#RESTRICTED]
  record Spec(
      @Nullable String keepAs,
      @Nullable Instant keepUntil,
      boolean resume,
      boolean restart,
      boolean definition,
      boolean trusted,
      boolean keepDefinition,
      boolean restricted) {
    public Spec(
        @Nullable String keepAs,
        @Nullable Instant keepUntil,
        boolean resume,
        boolean restart,
        boolean definition,
        boolean trusted) {
      this(keepAs, keepUntil, resume, restart, definition, trusted, false, false);
    }

    /// Keeps the replaced state permanently, or not at all.
    public Spec(
        @Nullable String keepAs,
        boolean resume,
        boolean restart,
        boolean definition,
        boolean trusted) {
      this(keepAs, null, resume, restart, definition, trusted);
    }

    /// True if the revert decides whether and under which name it keeps the replaced state.
    public boolean keepsByDefault() {
      return keepAs == null && keepUntil != null;
    }

    /// The same request with that decision made.
    ///
    /// @param name null to keep nothing
    public Spec keeping(@Nullable String name) {
      return new Spec(
          name,
          name == null ? null : keepUntil,
          resume,
          restart,
          definition,
          trusted,
          keepDefinition,
          restricted);
    }

    /// Returns a copy with these values of [#keepDefinition] and [#restricted].
    public Spec withDefinition(boolean keep, boolean restrict) {
      return new Spec(keepAs, keepUntil, resume, restart, definition, trusted, keep, restrict);
    }
  }

  /// What a revert does to the guest.
  enum Effect {
    NONE,
    RESTART,
    RESUME,
    REFUSED
  }

  /// @param changes see [VmReversion.Preview#changes]
  record Outcome(VmView vm, Effect effect, List<VmCloneChange> changes, Undo undo) {}

  /// @param changes those that [#run] would make to the stored definition
  /// @param disks the addresses of those that would be reverted
  /// @param excluded the disks that would not be reverted
  /// @param warnings about files that would not be restored
  /// @param refusal what [#run] would throw, if the effect is [Effect#REFUSED]
  record Preview(
      Effect effect,
      List<VmCloneChange> changes,
      List<String> disks,
      List<ExcludedDisk> excluded,
      List<String> warnings,
      @Nullable VarveException refusal,
      Undo undo) {}

  /// Returns the VM as [io.varve.engine.Vms#show] does, but does not update its record.
  VmView inspect(String vm);

  /// Plans and checks a revert as [#run] does, and changes nothing. It throws what that would
  /// throw. The exception is a request without memory or a definition that the VM's state does not
  /// allow, which is [Effect#REFUSED].
  ///
  /// @throws io.varve.engine.NotFoundException if the VM has no such snapshot
  Preview preview(String vm, String snapshot, Spec spec);

  /// Why a revert to a snapshot that is yet to be fetched could not keep the VM's present state;
  /// null if it could.
  @Nullable String undoObstacle(String vm);

  /// Reverts the VM, and powers it off and starts it if that is needed. After a failure the VM may
  /// be off. After a crash, the next operation on the VM completes the revert or rolls it back.
  Outcome run(String vm, String snapshot, Spec spec);

  /// The libvirt XML or QEMU command line that was stored with a snapshot.
  String definition(String vm, String snapshot);

  /// Defines a missing libvirt domain from the newest snapshot, or points the stored definition of
  /// an existing one at the VM's disks. No disk changes.
  ///
  /// @param trusted see [Spec#trusted]
  /// @return empty if nothing was changed
  List<VmCloneChange> define(String vm, boolean trusted);

  /// What a restore has withheld from the VM's definition. Empty if it has no domain.
  List<VmCloneChange> withheld(String vm);

  /// See [VmFactory#decideWithheld]. No disk changes, and the VM may be running.
  List<VmCloneChange> decideWithheld(String vm, boolean trust, Map<String, String> networks);

  /// True if [#define] has something to repair, and the records for it.
  boolean canDefine(String vm);
}
