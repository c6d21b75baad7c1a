// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.VarveException;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.image.words.ShellWord;

/// The command that repairs a difference between a pool and its replicas.
///
/// @param host the name of this host
record RepairAdvice(Integrity integrity, String pool, Destination to, String host) {
  /// Decides by the checksums of each side.
  ///
  /// @param source verifies that side, and fails if it is damaged
  String of(Runnable source, Runnable replica) {
    if (isDamaged(source)) {
      return forSource();
    }
    return to.isRepository() || isDamaged(replica)
        ? forReplica()
        : "no checksum shows which side is wrong. If the source is right, "
            + onReceiver()
            + " --trust-source";
  }

  /// Like [#of], for the data of a snapshot of the source, which another program may have changed.
  String ofSnapshot(ReplicaSnapshot own, String disk, Runnable source, Runnable replica) {
    String advice = of(source, replica);
    if (!advice.equals(forSource())) {
      return advice.equals(forReplica()) || !integrity.hasAcceptedChange(pool, own.id())
          ? advice
          : "a change to it was accepted, and the replica keeps its earlier content; newer"
              + " snapshots have the change";
    }
    String subject = disk + "@" + own.name();
    return integrity.status(pool).damage().stream()
        .filter(Damage::modified)
        .filter(each -> each.affected().stream().anyMatch(one -> one.subject().equals(subject)))
        .map(each -> "another program has changed the source. " + each.fix(pool))
        .findFirst()
        .orElse(advice);
  }

  String forSource() {
    return "the source is damaged; run: varve scrub %s --repair --from %s"
        .formatted(pool, ShellWord.of(to.withoutDisk().toString()));
  }

  String forReplica() {
    return "the replica is damaged; " + onReceiver();
  }

  private String onReceiver() {
    return switch (to) {
      case Destination.Repository _ ->
          "run: varve backup check %s --read-data".formatted(to.name());
      case Destination.LocalPool _ ->
          "run: varve scrub %s --repair --from %s".formatted(to.name(), pool);
      case Destination.RemotePool remote ->
          "run on %s: varve scrub %s --repair --from %s"
              .formatted(
                  remote.host(),
                  to.name(),
                  ShellWord.of(System.getProperty("user.name") + "@" + host + ":" + pool));
    };
  }

  private static boolean isDamaged(Runnable verification) {
    try {
      verification.run();
      return false;
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      return true;
    }
  }
}
