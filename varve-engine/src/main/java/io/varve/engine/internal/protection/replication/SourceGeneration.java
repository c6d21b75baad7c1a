// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.protection.replication.source.SourceGroup;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.image.words.ShellWord;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The generation and succession state of a [SourceGroup] at one destination. If one of its disks
/// has a successor, none of its replicas moves.
///
/// @param vm the id of its VM; null for none
/// @param host the name of this host
/// @param takeOver the user wants this host to be the source, whatever the replicas follow
/// @param successor where the replicas' source is; null if it is here
record SourceGeneration(
    @Nullable UUID vm, long number, String host, boolean takeOver, @Nullable String successor) {
  static final SourceGeneration NONE = new SourceGeneration(null, 0, "", false, null);

  boolean isSuperseded() {
    return successor != null;
  }

  /// The failure of a superseded group.
  ///
  /// @param replica the name of its first replica
  /// @param failure why its snapshots were not stored as a side branch, or null
  RefusedException refusal(
      SourceGroup group, String replica, String to, @Nullable VarveException failure) {
    VmView view = group.vm();
    ResolvedDisk first = group.disks().getFirst();
    String pair =
        (view == null ? first.address() : ScheduleSubject.vm(view.name()).argument())
            + " "
            + ShellWord.of(to);
    String pool = to.replaceFirst("^(ssh://[^/]+/[^/]+|[^/]+).*", "$1");
    return new RefusedException(
        ProblemCode.CONFLICT,
        "%s now lives on %s, so %s"
            .formatted(
                view == null ? "the disk" : "VM '" + view.name() + "'",
                successor,
                failure == null
                    ? "this host's snapshots are only a side branch of the replica"
                    : "the replica does not follow this host, and its side branch failed: "
                        + failure.reason()),
        "To bring it back: varve vm restore %s --pool %s --failback%s. To leave it there: varve replica forget %s. To make this host's state current instead: varve replica send %s --take-over."
            .formatted(
                ShellWord.of(pool + "/" + (view == null ? replica : view.name())),
                first.poolDir().row().name(),
                view == null ? " --disks-only" : "",
                pair,
                pair));
  }
}
