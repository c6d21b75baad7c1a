// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/// Decides which operations a pool supports. This is a pure function, which uses no clock, storage
/// or catalog.
///
/// | pool | votes | storage snapshot, fast clone | compute snapshot | full clone |
/// |---|---|---|---|---|
/// | virtual | one host | yes | no: use storage snapshots | yes |
/// | virtual | quorum | yes | no: use storage snapshots | yes |
/// | virtual | two, no quorum | no | yes | yes |
/// | external | any | no: nowhere to put layers | yes | yes |
///
/// Hosts vote; in the profile [QuorumProfile#QUORUM] witnesses vote too, in [QuorumProfile#STRICT]
/// they do not. Two hosts with two votes have no quorum: in a network partition, neither knows
/// which of them may change the shared metadata. One host alone needs none.
///
/// This rule never prevents listing, reverting to or deleting existing snapshots and clones, so
/// every operation can be undone.
public final class CapabilityPolicy {
  private static final int ENOUGH_VOTES = 3;
  private static final String JOIN = "varve cluster token";

  private CapabilityPolicy() {}

  /// The verdict on each operation.
  ///
  /// @param hosts that share the pool; 0 means this host alone
  /// @param witnesses that are recorded
  public static Map<Verb, Verdict> decide(
      PoolKind kind, QuorumProfile profile, int hosts, int witnesses) {
    Map<Verb, Verdict> verdicts = new EnumMap<>(Verb.class);
    for (Verb operation : Verb.values()) {
      verdicts.put(operation, decide(operation, kind, profile, hosts, witnesses));
    }
    return verdicts;
  }

  /// The verdict on each operation for a shared pool. The rule is the same, but its hosts and
  /// witnesses are the members of its cluster, and are added by joining it.
  public static Map<Verb, Verdict> decideInCluster(
      QuorumProfile profile, int hosts, int witnesses) {
    Map<Verb, Verdict> verdicts = decide(PoolKind.VIRTUAL, profile, hosts, witnesses);
    for (Verb operation : List.of(Verb.STORAGE_SNAPSHOT, Verb.FAST_CLONE)) {
      verdicts.put(operation, sharedMetadata(operation, profile, hosts, witnesses, true));
    }
    return verdicts;
  }

  /// The verdict on one operation.
  public static Verdict decide(
      Verb operation, PoolKind kind, QuorumProfile profile, int hosts, int witnesses) {
    if (hosts < 0 || witnesses < 0) {
      throw new IllegalArgumentException(hosts + " hosts and " + witnesses + " witnesses");
    }
    return switch (operation) {
      case FULL_CLONE -> Verdict.allow("a full clone needs only space");
      case STORAGE_SNAPSHOT, FAST_CLONE ->
          kind == PoolKind.EXTERNAL
              ? noPlaceForLayers(operation)
              : sharedMetadata(operation, profile, hosts, witnesses, false);
      case COMPUTE_SNAPSHOT ->
          kind == PoolKind.EXTERNAL
              ? Verdict.allow("external storage stores snapshots inside the image")
              : computeOnVirtual(profile, hosts, witnesses);
    };
  }

  private static Verdict noPlaceForLayers(Verb operation) {
    return Verdict.refuse(
        "external storage has one image per disk, so Varve cannot create the layer file of a "
            + operation.words()
            + " there",
        operation == Verb.FAST_CLONE
            ? "Create a full clone (for a VM, add --full), or import the disk into a pool on"
                + " virtual storage."
            : "Take a compute snapshot (--kind compute), or import the disk into a pool on virtual"
                + " storage.");
  }

  private static Verdict sharedMetadata(
      Verb operation, QuorumProfile profile, int hosts, int witnesses, boolean inCluster) {
    if (hasQuorum(profile, hosts, witnesses)) {
      return Verdict.allow("virtual storage with " + voters(profile, hosts, witnesses));
    }
    String join =
        profile == QuorumProfile.STRICT
            ? "Add a third host (%s)".formatted(inCluster ? JOIN : "varve pool add-host")
                + (witnesses > 0 ? ", or set the profile to quorum so that the witness counts" : "")
            : "Add a third host or a witness (%s)"
                .formatted(inCluster ? JOIN : "varve pool add-witness");
    String instead =
        operation == Verb.FAST_CLONE
            ? ", or create a full clone (for a VM, add --full)."
            : ". Until then, the pool takes only compute snapshots (--kind compute).";
    return Verdict.refuse(
        "a cluster of two hosts"
            + (profile == QuorumProfile.STRICT ? " (profile strict: witnesses do not count)" : "")
            + " has no quorum for shared metadata, which a "
            + operation.words()
            + " changes",
        join + instead);
  }

  private static Verdict computeOnVirtual(QuorumProfile profile, int hosts, int witnesses) {
    return hasQuorum(profile, hosts, witnesses)
        ? Verdict.refuse(
            "virtual storage stores each snapshot in its own file",
            "Take a storage snapshot (--kind storage or auto).")
        : Verdict.allow(
            "a compute snapshot is stored inside the image and needs no shared metadata");
  }

  private static boolean hasQuorum(QuorumProfile profile, int hosts, int witnesses) {
    return hosts <= 1 || votes(profile, hosts, witnesses) >= ENOUGH_VOTES;
  }

  private static int votes(QuorumProfile profile, int hosts, int witnesses) {
    return hosts + (profile == QuorumProfile.QUORUM ? witnesses : 0);
  }

  private static String voters(QuorumProfile profile, int hosts, int witnesses) {
    if (hosts <= 1) {
      return "one host, which needs no quorum";
    }
    boolean counted = profile == QuorumProfile.QUORUM && witnesses > 0;
    return "a quorum of "
        + hosts
        + " hosts"
        + (counted ? " and " + witnesses + (witnesses == 1 ? " witness" : " witnesses") : "");
  }
}
