// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRule;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmSchedules;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Schedules, and the descriptions and expiry times of snapshots.
public final class SchedulesImpl implements VmSchedules {
  private final Context context;
  private final EngineServices services;
  private final Resolver resolver;
  private final VmCatalog vms;

  public SchedulesImpl(Context context, EngineServices services) {
    this.context = context;
    this.services = services;
    this.resolver = new Resolver(context);
    this.vms = new VmCatalog(context);
  }

  @Override
  public ScheduleSubject subject(String name) {
    return Problems.guard(() -> new SubjectResolver(context, services).find(name));
  }

  /// The pool and the key of a [ScheduleRow].
  private record Key(PoolDirectory poolDir, UUID subject) {}

  private Key key(ScheduleSubject subject) {
    if (subject.kind() == ScheduleSubject.Kind.POOL) {
      PoolDirectory poolDir = resolver.pool(subject.name());
      return new Key(poolDir, poolDir.row().id());
    }
    ResolvedDisk disk = resolver.disk(DiskAddress.parseDisk(subject.name()));
    return new Key(disk.poolDir(), disk.disk().id());
  }

  private boolean exists(ScheduleSubject subject) throws IOException {
    if (subject.kind() == ScheduleSubject.Kind.VM) {
      return vms.hasSchedule(subject.name());
    }
    Key key = key(subject);
    context.requireCurrent(key.poolDir);
    return context
        .read(tx -> ScheduleRow.ROWS.in(tx, key.poolDir.row().id()).get(key.subject))
        .isPresent();
  }

  /// @param rule null to delete the schedule
  private void store(ScheduleSubject subject, @Nullable String rule) throws IOException {
    if (subject.kind() == ScheduleSubject.Kind.VM) {
      vms.setSchedule(subject.name(), rule);
      return;
    }

    Key key = key(subject);
    context.requireCurrent(key.poolDir);
    context.write(tx -> {
      RowTable<ScheduleRow> rows = ScheduleRow.ROWS.in(tx, key.poolDir.row().id());
      if (rule == null) {
        rows.delete(key.subject);
      } else {
        rows.put(new ScheduleRow(key.subject, rule));
      }
    });
  }

  @Override
  public Schedule set(Schedule schedule) {
    return Problems.guard(() -> {
      String rule = ScheduleRule.encode(schedule, CreatorRights.of(context));
      if (schedule.subject().kind() == ScheduleSubject.Kind.VM) {
        String vm = schedule.subject().name();
        services.vms().show(vm);
        Keep destKeep = schedule.history().limit();
        if (destKeep != null) {
          rule = ScheduleRule.withNamed(rule, destKeep, named(vm, destKeep));
        }
      }
      store(schedule.subject(), rule);
      return schedule;
    });
  }

  @Override
  public List<String> named(String vm, Keep destKeep) {
    return Problems.reading(
        () -> vms.schedule(vm).map(rule -> ScheduleRule.named(rule, destKeep)).orElse(List.of()));
  }

  @Override
  public void setNamed(String vm, Keep destKeep, List<String> destinations) {
    Problems.guard(() -> {
      String rule = vms.schedule(vm).orElse("");
      String changed = ScheduleRule.withNamed(rule, destKeep, destinations);
      if (!changed.equals(rule)) {
        vms.setSchedule(vm, changed);
      }
      return true;
    });
  }

  @Override
  public void remove(ScheduleSubject subject) {
    Problems.guard(() -> {
      if (!exists(subject)) {
        throw new NotFoundException(
            ProblemCode.INVALID_REQUEST,
            subject + " has no schedule",
            "List the schedules: varve schedule list.");
      }
      if (subject.kind() == ScheduleSubject.Kind.VM) {
        vms.requirePools(subject.name());
      }

      // First, because another schedule may apply to the disks once this one is gone.
      release(subject);
      store(subject, null);
      return true;
    });
  }

  @Override
  public Set<String> dailyDisks() {
    return Problems.guard(() ->
        assignments().all().stream()
            .filter(unit -> !unit.schedule().keep().isNone())
            .filter(unit ->
                Retention.period(unit.schedule().every()).compareTo(Duration.ofDays(1)) <= 0)
            .flatMap(unit -> unit.disks().stream())
            .map(ResolvedDisk::address)
            .collect(Collectors.toSet()));
  }

  /// Turns the snapshots of a schedule into manual ones.
  private void release(ScheduleSubject subject) {

    ScheduleAssignments units = assignments();
    Retention retention = new Retention(context, services, units);
    boolean vm = subject.kind() == ScheduleSubject.Kind.VM;
    boolean untraceable =
        vm
            && units.withoutDisks().containsKey(subject.name())
            && !retention.hasClaims(subject.name());
    Set<UUID> disks = new HashSet<>();
    Set<UUID> snapshots = new HashSet<>();
    if (subject.kind() == ScheduleSubject.Kind.DISK) {
      disks.add(key(subject).subject);
    }
    for (ScheduleTarget unit : units.all()) {
      Schedule schedule = unit.schedule();
      for (ResolvedDisk disk : unit.disks()) {
        if (schedule.subject().equals(subject)) {
          disks.add(disk.disk().id());
        } else if (untraceable && unit.is(ScheduleSubject.Kind.POOL) && !schedule.keep().isNone()) {
          // The pool's retention rule would delete these snapshots; they were kept for this VM.
          retention
              .expendable(
                  retention.managed(unit, disk),
                  List.of(schedule.keep()),
                  context.config().clock().instant())
              .forEach(snapshots::add);
        }
      }
    }
    Predicate<RemarkRow> released =
        row ->
            row.mark().origin() == RemarkRow.Origin.SCHEDULE
                && (disks.contains(row.disk())
                    || snapshots.contains(row.snapshot())
                    || (vm && row.mark().vm().equals(subject.name())));
    for (PoolDirectory poolDir : units.poolDirs()) {
      UUID pool = poolDir.row().id();
      if (context.read(tx -> RemarkRow.ROWS.in(tx, pool).list()).stream().anyMatch(released)) {
        context.write(tx ->
            RemarkRow.ROWS.in(tx, pool).list().stream()
                .filter(released)
                .forEach(row -> row.withMark(RemarkRow.Mark.NONE).store(tx, pool)));
      }
    }
  }

  @Override
  public List<String> unreadable() {
    return Problems.guard(() -> assignments().unreadable().stream().map(Unreadable::text).toList());
  }

  @Override
  public List<ScheduleView> list() {
    return Problems.guard(() -> new ScheduleViews(context, services).all(assignments()));
  }

  @Override
  public Survey survey(List<VmView> listed) {
    return Problems.guard(() -> survey(ScheduleAssignments.resolve(context, vms, () -> listed)));
  }

  @Override
  public Survey survey() {
    return Problems.guard(() -> survey(assignments()));
  }

  private Survey survey(ScheduleAssignments units) {
    return new Survey(new ScheduleViews(context, services).all(units), units.unreadable());
  }

  @Override
  public List<Schedule> stored() {
    return Problems.guard(() -> ScheduleAssignments.stored(context));
  }

  @Override
  public List<Schedule> stored(String vm) {
    return Problems.reading(() -> ScheduleAssignments.stored(context, vm));
  }

  @Override
  public Optional<Schedule> ofVm(String vm) {
    return Problems.reading(() -> ScheduleAssignments.ofVm(context, vm));
  }

  @Override
  public Expiry expiry(List<String> disks, Keep keep) {
    Instant now = context.config().clock().instant();
    Set<String> stored = new HashSet<>();
    Map<String, Instant> kept = new HashMap<>();
    for (String address : disks) {
      if (resolver.idOf(address).isPresent()) {
        ResolvedDisk disk = resolver.disk(DiskAddress.parse(address));
        List<RetentionCandidate> all = RetentionCandidate.scheduled(context, services, disk);
        Set<String> good = new LastGoodSnapshots(context, services).of(disk, all);
        Set<UUID> expendable =
            Retention.expendable(all, List.of(keep), now, context.config().zone());
        for (RetentionCandidate each : all) {
          stored.add(each.name());
          if (each.needed() || good.contains(each.name()) || !expendable.contains(each.id())) {
            kept.put(each.name(), each.taken());
          }
        }
      }
    }
    return new Expiry(
        stored.size(),
        kept.values().stream().sorted().toList(),
        kept.entrySet().stream()
            .filter(each -> Schedule.isSnapshotName(each.getKey()))
            .map(Map.Entry::getValue)
            .sorted()
            .toList());
  }

  @Override
  public List<FutureSnapshot> datedAfter(String pool, Instant limit) {
    return Problems.reading(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      UUID id = poolDir.row().id();
      List<FutureSnapshot> found = new ArrayList<>();
      for (DiskRow disk : context.read(tx -> tx.disksOfPool(id))) {
        List<SnapshotRow> all = context.read(tx -> tx.snapshots(disk.id()));
        Map<UUID, Instant> dates = new HashMap<>();
        all.stream()
            .filter(row -> row.createdMillis() > limit.toEpochMilli())
            .forEach(row -> dates.put(row.id(), context.read(tx -> RemarkRow.dateOf(tx, id, row))));
        dates.values().removeIf(date -> !date.isAfter(limit));
        if (dates.isEmpty() || context.read(tx -> ReplicaRow.of(tx, disk)).isPresent()) {
          continue;
        }
        ResolvedDisk resolved = new ResolvedDisk(poolDir, disk);
        for (RetentionCandidate each : RetentionCandidate.of(context, services, resolved)) {
          Instant date = dates.get(each.id());
          if (date != null) {
            found.add(
                new FutureSnapshot(
                    resolved.address(),
                    each.name(),
                    date,
                    each.id().equals(all.getLast().id()),
                    each.needed()));
          }
        }
      }
      return found;
    });
  }

  private ScheduleAssignments assignments() {
    return ScheduleAssignments.resolve(context, vms, services.vms());
  }

  @Override
  public void run(@Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> heard, Hooks hooks) {
    runWithoutPulls(pool, dryRun, heard, hooks)
        .forEach(pull -> pull(pull, heard, hooks, DirectBackups.NONE));
  }

  @Override
  public List<Pull> runWithoutPulls(
      @Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> events, Hooks hooks) {
    return Problems.guard(() ->
        new UpkeepRun(context, services, vms, new UpkeepReporter(events, hooks), dryRun)
            .run(pool == null ? null : resolver.pool(pool)));
  }

  @Override
  public void pull(Pull pull, Consumer<UpkeepEvent> events, Hooks hooks, DirectBackups backups) {
    Problems.guard(() -> {
      new UpkeepRun(context, services, vms, new UpkeepReporter(events, hooks), false)
          .pull(pull.vm(), backups);
      return true;
    });
  }

  @Override
  public void runFor(String vm, Consumer<UpkeepEvent> events, Hooks hooks, DirectBackups backups) {
    Problems.guard(() -> {
      new UpkeepRun(context, services, vms, new UpkeepReporter(events, hooks), false)
          .runFor(vm, backups);
      return true;
    });
  }

  @Override
  public void describe(DiskAddress snapshot, String text) {
    Names.checkText("description", text);
    change(snapshot, row -> row.withDescription(text));
  }

  @Override
  public void expire(DiskAddress snapshot, @Nullable Instant when) {
    if (when != null && !when.isAfter(context.config().clock().instant())) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + snapshot + "' cannot expire at " + when + ": that time has passed",
          "To delete it now: varve snapshot delete " + snapshot + ".");
    }
    change(snapshot, row -> row.withExpiry(when));
  }

  private void change(DiskAddress snapshot, UnaryOperator<RemarkRow> change) {
    Problems.guard(() -> {
      SnapshotView view = services.snapshots().show(snapshot);
      ResolvedDisk disk = resolver.disk(DiskAddress.parseDisk(view.disk()));
      UUID pool = disk.disk().pool();
      context.write(tx ->
          change
              .apply(
                  RemarkRow.ROWS
                      .in(tx, pool)
                      .get(view.id())
                      .orElse(RemarkRow.empty(view.id(), disk.disk().id())))
              .store(tx, pool));
      return true;
    });
  }

  @Override
  public Map<UUID, SnapshotRemark> remarks(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(disk);
      Map<UUID, SnapshotRemark> remarks = new LinkedHashMap<>();
      for (RemarkRow row : context.read(tx -> remarkRows(tx, found))) {
        boolean scheduled = row.mark().origin() == RemarkRow.Origin.SCHEDULE;
        remarks.put(row.snapshot(), new SnapshotRemark(row.description(), row.expiry(), scheduled));
      }
      return remarks;
    });
  }

  /// The snapshots inside an image have no rows of their own, so they cannot be looked up.
  private static List<RemarkRow> remarkRows(CatalogTx tx, ResolvedDisk disk) {
    RowTable<RemarkRow> rows = RemarkRow.ROWS.in(tx, disk.disk().pool());
    if (!disk.poolDir().virtual()) {
      return rows.list();
    }
    return Stream.concat(
            tx.snapshots(disk.disk().id()).stream().map(SnapshotRow::id),
            tx.deletedSnapshots(disk.disk().pool()).stream().map(DeletedRow::snapshot))
        .flatMap(id -> rows.get(id).stream())
        .toList();
  }
}
