// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.copy.CopyOperations;
import io.varve.api.pool.PoolOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Restores;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.Inspection.DiskFault;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.hook.Failure;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Pools, disks and snapshots that cannot be read, or do not match their checksums.
record DamageChecks(OperationContext context, Inventory inventory, Findings found) {

  void pools() {
    for (PoolView pool : inventory.pools()) {
      String name = pool.name();
      String problem = pool.problem();
      // The replicas are the first thing that needs the current metadata.
      Gaps.Gap unreadable =
          inventory.gaps().all().stream()
              .filter(gap -> name.equals(gap.pool()) && gap.part().equals("replicas"))
              .findFirst()
              .orElse(null);
      Finding finding;
      if (inventory.absences().isAbsentPool(name)) {
        continue;
      } else if (problem != null) {
        String unknown =
            LocalDrive.absent(context, Destinations.parse(name))
                .filter(drive -> !Absences.hasVmDisks(context, drive.place()))
                .map(LocalDrive::adviceToAdd)
                .orElse("");
        finding =
            found
                .add(
                    FindingCode.POOL_UNAVAILABLE,
                    ScheduleSubject.pool(name),
                    problem,
                    FixCommand.manual(
                        "Mount its file system, so that it is at %s again.%s"
                            .formatted(pool.path(), unknown)))
                .or(FixCommand.doctor(name).flag("fix").to("If its layers are there, repair it"));
      } else if (unreadable != null) {
        finding =
            found.add(
                FindingCode.POOL_UNAVAILABLE,
                ScheduleSubject.pool(name),
                unreadable.reason(),
                FixCommand.doctor(name).flag("fix").to("Repair it"));
      } else {
        continue;
      }
      finding
          .asCause()
          .asConsequence()
          .representing(sourcesOf(name))
          .covering((_, cause) -> cause.step() == Step.REPLICATION && isIn(cause.target(), name))
          .covering((on, cause) ->
              on == null
                  && (cause.is(ProblemCode.POOL_GONE)
                      || (unreadable != null && cause.problem().equals(unreadable.code()))));
    }
  }

  /// The VMs and disks that upkeep replicates to a pool.
  private List<String> sourcesOf(String pool) {
    return inventory.promises().replicas().stream()
        .filter(copy -> copy.following() && isIn(copy.to(), pool))
        .flatMap(copy -> inventory.withDependents(ScheduleSubject.disk(copy.disk())).stream())
        .toList();
  }

  /// True if a destination is this pool, or a disk in it.
  private static boolean isIn(String destination, String pool) {
    return destination.equals(pool) || destination.startsWith(pool + "/");
  }

  void restores() {
    for (Restores.Pending each : context.internals().restores().pending()) {
      found
          .add(
              FindingCode.RESTORE_UNFINISHED,
              ScheduleSubject.vm(each.name()),
              each.active() ? "it is being restored" : "its restore was interrupted",
              each.active()
                  ? FixCommand.manual("Wait for the restore.")
                  : FixCommand.of(RestoreOperations.RESUME, "vm restore --resume")
                      .operand("name", each.name())
                      .option("pool", each.pool())
                      .to("Resume it"))
          .urgentIf(!each.active())
          .asCause();
    }
  }

  void disks() {
    Map<ScheduleSubject, List<DiskFault>> damaged = new LinkedHashMap<>();
    for (PoolView pool : inventory.pools()) {
      for (DiskFault fault : pool.problem() == null ? inspect(pool.name()) : List.<DiskFault>of()) {
        ScheduleSubject disk = ScheduleSubject.disk(fault.disk());
        String vm = inventory.vmsByDisk().get(fault.disk());
        switch (fault.kind()) {
          case DAMAGED ->
              damaged
                  .computeIfAbsent(
                      vm == null ? disk : ScheduleSubject.vm(vm), _ -> new ArrayList<>())
                  .add(fault);
          case SNAPSHOT_LOST -> snapshotLost(fault);
          case NEEDS_RESCAN ->
              found
                  .add(
                      FindingCode.METADATA_OUTDATED,
                      disk,
                      fault.problem(),
                      FixCommand.of(PoolOperations.RESCAN, "pool rescan")
                          .operand("pool", pool.name())
                          .to("Rebuild the metadata from the files"))
                  .asCause()
                  .asConsequence();
          case INTERRUPTED ->
              found
                  .add(
                      FindingCode.OPERATION_INTERRUPTED,
                      disk,
                      fault.problem(),
                      FixCommand.doctor(pool.name()).flag("fix").to("Complete it or roll it back"))
                  .asCause()
                  .asConsequence();
          case RESTORING -> {
            // See restores().
          }
        }
      }
    }
    damaged.values().forEach(faults -> faults.forEach(each -> found.damagedDisks.add(each.disk())));
    damaged.forEach(this::damaged);
  }

  private void snapshotLost(DiskFault fault) {
    List<Fix> fixes = new ArrayList<>();
    fromSource(fault).ifPresent(fixes::add);
    fixes.add(copyBack(fault));
    fixes.add(
        giveUp(Objects.requireNonNull(fault.removal()), "that snapshot", "Continue without it"));
    Finding finding =
        found.add(
            FindingCode.SNAPSHOT_LOST,
            ScheduleSubject.disk(fault.disk()),
            fault.problem(),
            fixes.getFirst());
    fixes.stream().skip(1).forEach(finding::or);
    coverReaders(finding, fault);
  }

  /// The scrubs, merges and transfers that need a damaged file fail too.
  private static void coverReaders(Finding finding, DiskFault fault) {
    ScheduleSubject pool = ScheduleSubject.pool(Addresses.pool(fault.disk()));
    finding
        .covering(Step.JOB)
        .covering((on, cause) ->
            (finding.concerns(on) || pool.equals(on))
                && cause.is(
                    ProblemCode.LAYER_MISSING, ProblemCode.CORRUPT_IMAGE, ProblemCode.FOREIGN_FILE))
        .covering(
            (on, cause) -> pool.equals(on) && Set.of(Step.SCRUB, Step.JOB).contains(cause.step()))
        .covering((_, cause) ->
            cause.step() == Step.DAMAGE && fault.missing().contains(Path.of(cause.target())));
  }

  /// Empty unless a replica of a disk on this host lacks only files of snapshots.
  private Optional<Fix> fromSource(DiskFault fault) {
    CopyView incoming = replicationTo(fault.disk());
    DiskView replica = inventory.disks().get(fault.disk());
    if (incoming == null || replica == null || fault.missing().contains(replica.file())) {
      return Optional.empty();
    }
    DiskAddress address = DiskAddress.parseDisk(fault.disk());
    return Optional.of(
        FixCommand.of(ScrubOperations.SCRUB, "scrub")
            .word(fault.disk())
            .field("pool", address.pool())
            .field("disk", address.disk())
            .flag("repair")
            .option("from", Addresses.pool(incoming.disk()))
            .to("Repair it from its source, if that still has the snapshot"));
  }

  private List<DiskFault> inspect(String pool) {
    List<DiskView> disks =
        inventory.disks().values().stream().filter(disk -> disk.pool().equals(pool)).toList();
    return inventory
        .gaps()
        .attempt(
            "disks", pool, () -> context.internals().inspection().disks(pool, disks), List.of());
  }

  /// @param owner the VM of the disks, or the only disk
  private void damaged(ScheduleSubject owner, List<DiskFault> faults) {
    DiskFault first = faults.getFirst();
    boolean isVm = owner.kind() == ScheduleSubject.Kind.VM;
    List<RestoreSource> sources =
        RestoreSource.all(found, isVm ? inventory.disksOf(owner.name()) : List.of(first.disk()));
    boolean runs =
        isVm
            && inventory.vms().stream()
                .anyMatch(vm -> vm.name().equals(owner.name()) && VmResults.isActive(vm));
    List<String> facts = new ArrayList<>(List.of(first.problem()));
    if (faults.size() > 1) {
      facts.add(
          "also damaged: " + Findings.some(faults.stream().skip(1).map(DiskFault::disk).toList()));
    }
    Instant intact = first.newestIntact();
    if (intact != null) {
      facts.add("its newest intact snapshot is from " + intact.truncatedTo(ChronoUnit.SECONDS));
    }
    List<Fix> fixes = new ArrayList<>();
    if (runs) {
      fixes.add(
          FixCommand.manual(
              "VM %s may still have the file open. Copy its newest data out of the guest, and only then shut it down. 'varve status' then shows the next step."
                  .formatted(owner.name())));
    }
    for (RestoreSource source : sources) {
      facts.add(source.describe());
      if (isVm && !runs) {
        fixes.add(
            source
                .replace(owner.name())
                .flag("start")
                .to("Restore the VM; what is readable stays as a snapshot"));
      } else if (!isVm) {
        fixes.add(
            source
                .beside(inventory, first.disk())
                .to("Restore it under another name, before you give up the damaged disk"));
      }
    }
    if (!isVm) {
      fromSource(first).ifPresent(fixes::addFirst);
    }
    fixes.add(copyBack(first));
    Inspection.Removal removal = first.removal();
    CopyView incoming = isVm ? null : replicationTo(first.disk());
    if (incoming != null) {
      facts.add("it is a replica of " + incoming.disk());
      fixes.add(
          FixCommand.removal(
                  new Inspection.Removal(Inspection.Removal.Kind.DELETE_DISK, first.disk(), true))
              .discarding(
                  "the snapshots that only the replica has",
                  "Delete it, so that the next replication sends it again"));
    } else if (removal != null && !runs) {
      fixes.add(giveUp(removal, "all data that depends on it", "Continue without the file"));
    }
    Finding finding =
        found
            .add(
                FindingCode.DISK_DAMAGED,
                ScheduleSubject.disk(first.disk()),
                String.join("; ", facts),
                fixes.getFirst())
            .asCause();
    fixes.stream().skip(1).forEach(finding::or);
    faults.forEach(each -> coverReaders(finding, each));
  }

  /// If a scrub has recorded the loss, only another one clears it.
  private Fix copyBack(DiskFault fault) {
    String pool = Addresses.pool(fault.disk());
    IntegrityStatus status = inventory.promises().checksums().get(pool);
    boolean recorded =
        status != null
            && status.damage().stream()
                .anyMatch(each ->
                    fault.missing().contains(each.file())
                        || fault.disk().equals(pool + "/" + each.disk()));
    FixCommand examine =
        recorded
            ? FixCommand.of(ScrubOperations.SCRUB, "scrub").operand("pool", pool).flag("damaged")
            : FixCommand.doctor(pool);
    return examine.to("Copy the file back, if you have it, and examine the pool");
  }

  /// A replication holds its base, so it must end before that can be deleted.
  private Fix giveUp(Inspection.Removal removal, String data, String purpose) {
    return inventory.replicasOf(removal.target().replaceFirst("@.*", "")).stream()
        .filter(copy ->
            switch (removal.kind()) {
              case DELETE_DISK -> copy.base() != null;
              case DELETE_SNAPSHOT -> removal.target().endsWith("@" + copy.base());
              default -> false;
            })
        .findFirst()
        .map(copy ->
            FixCommand.of(CopyOperations.FORGET, "replica forget")
                .operand("what", ScheduleSubject.disk(copy.disk()).argument())
                .operand("to", copy.to())
                .to(
                    "To continue without the file, stop sending it there, and run 'varve status'"
                        + " again; what was sent stays"))
        .orElseGet(() -> FixCommand.removal(removal).discarding(data, purpose));
  }

  /// Null unless the disk is the replica of a readable disk on this host.
  private @Nullable CopyView replicationTo(String disk) {
    return inventory.promises().replicas().stream()
        .filter(copy -> Inventory.localReplica(copy).equals(disk))
        .filter(copy -> !found.isUnreadable(copy.disk()))
        .findFirst()
        .orElse(null);
  }

  void checksums() {
    inventory
        .promises()
        .checksums()
        .forEach((pool, status) -> status.damage().forEach(each -> checksum(pool, each)));
  }

  void earlyWrites() {
    for (PoolView pool : inventory.pools()) {
      IntegrityStatus status = inventory.promises().checksums().get(pool.name());
      if (status != null) {
        context.internals().integrity().earlyWrites(pool.name()).stream()
            .filter(write ->
                status.damage().stream()
                    .noneMatch(each -> Objects.equals(each.disk(), write.disk())))
            .forEach(write -> earlyWrite(pool.name(), write));
      }
    }
  }

  private void earlyWrite(String pool, Damage write) {
    String disk = pool + "/" + write.disk();
    String snapshot = write.affected().getFirst().subject();
    found
        .add(
            FindingCode.SNAPSHOT_WRITTEN,
            ScheduleSubject.disk(disk),
            "another program has written to the file of %s, and no earlier checksums show whether its data has changed"
                .formatted(snapshot),
            accept(pool, write.disk()).to("Keep the snapshot as it is now"))
        .or(
            FixCommand.of(SnapshotOperations.DELETE, "snapshot delete")
                .address(snapshot)
                .discarding("that snapshot", "Delete it"))
        .asConsequence();
  }

  private static FixCommand accept(String pool, @Nullable String disk) {
    return FixCommand.of(ScrubOperations.ACCEPT, "scrub")
        .word(disk == null ? pool : pool + "/" + disk)
        .word("--accept")
        .field("pool", pool)
        .field("disk", disk);
  }

  private void checksum(String pool, Damage damage) {
    String disk = damage.disk();
    String target = disk == null ? pool : pool + "/" + disk;
    ScheduleSubject subject =
        disk == null ? ScheduleSubject.pool(pool) : ScheduleSubject.disk(target);
    FailureCause mismatch = FailureCause.of(Step.DAMAGE).at(damage.file().toString());
    if (Files.notExists(damage.file()) && found.explains(subject, mismatch)) {
      return;
    }
    FixCommand accept = accept(pool, disk);
    FixCommand repair = FixCommand.of(ScrubOperations.SCRUB, "scrub").field("pool", pool);
    CopyView incoming = replicationTo(target);
    String source = incoming == null ? null : Addresses.pool(incoming.disk());
    String origin = source == null ? "a replica or backup" : "its source";
    List<Fix> fixes =
        damage.modified()
            ? List.of(
                accept.to("Keep the change, and send it to the destinations"),
                repair
                    .word(target)
                    .field("disk", disk)
                    .flag("repair")
                    .flag("damaged")
                    .flag("discardChanges")
                    .option("from", source)
                    .discarding(
                        "the change", "Stop the VMs that use it, and repair it from " + origin))
            : List.of(
                repair
                    .word(pool)
                    .flag("repair")
                    .flag("damaged")
                    .option("from", source)
                    .to("Repair it from " + origin),
                accept.discarding("the checksums that a repair needs", "Keep the data as it is"));
    Finding finding =
        found
            .add(
                FindingCode.CHECKSUM_MISMATCH,
                SubjectKind.POOL,
                pool,
                damage.describe("a file"),
                fixes.getFirst())
            .affecting(inventory.withDependents(subject))
            .from(mismatch)
            .covering((_, cause) -> cause.equals(mismatch))
            .covering(
                (_, cause) -> cause.is(ProblemCode.CORRUPT_IMAGE) && isIn(cause.target(), pool));
    Set<String> readers = new HashSet<>(finding.affects);
    Failure.readersOf(damage).forEach(each -> readers.addAll(inventory.withDependents(each)));
    finding
        .representing(readers)
        .covering((on, cause) ->
            on != null
                && readers.contains(on.argument())
                && (cause.is(ProblemCode.CORRUPT_IMAGE)
                    || cause.equals(CapacityChecks.BLOCKED_JOB)));
    if (!damage.problem().equals(Damage.WITHOUT_CHECKSUMS)) {
      finding.or(fixes.getLast());
    }
  }
}
