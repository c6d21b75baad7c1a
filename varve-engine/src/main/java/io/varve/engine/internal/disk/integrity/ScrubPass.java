// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.access.job.GuestYield;
import io.varve.engine.internal.access.job.JobRate;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One pass over a pool or a disk, at a limited rate. A failure skips one file only.
public final class ScrubPass {
  private final Context context;
  private final PoolDirectory poolDir;
  private final ScrubSpec spec;
  private final JobRate rate;
  private final GuestYield guests;
  private final StateFileChecksums states;
  private final long began;
  private final List<String> postponed = new ArrayList<>();
  private final List<String> failed = new ArrayList<>();
  private int verified;
  private int added;
  private long readBytes;
  private long totalBytes;
  private long pausedMillis;

  public ScrubPass(Context context, DiskWriters writers, PoolDirectory poolDir, ScrubSpec spec) {
    this.guests = new GuestYield(context, writers, poolDir);
    this.context = context;
    this.poolDir = poolDir;
    this.spec = spec;
    this.states = new StateFileChecksums(context, poolDir);
    this.began = context.now();
    this.rate = new JobRate(this::rateClock, this::pause);
    rate.set(spec.bytesPerSecond());
  }

  /// See [Integrity#status].
  public static IntegrityStatus status(Context context, PoolDirectory poolDir) throws IOException {
    List<LayerRow> frozen = context.read(tx -> ChecksumBuilder.frozen(tx, poolDir));
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, poolDir));
    List<ChecksumRow> covered =
        frozen.stream().flatMap(layer -> Stream.ofNullable(rows.get(layer.id()))).toList();
    return new IntegrityStatus(
        covered.size(),
        frozen.size() - covered.size(),
        covered.stream()
            .map(row -> Instant.ofEpochMilli(row.verifiedMillis()))
            .min(Comparator.naturalOrder())
            .orElse(null),
        context
            .read(tx -> ScrubScheduleRow.ROWS.in(tx, poolDir.row().id()).get(ScrubScheduleRow.KEY))
            .orElse(null),
        new KnownDamage(context).all(poolDir));
  }

  /// See [Integrity#schedule].
  public static void schedule(
      Context context, PoolDirectory poolDir, @Nullable ScrubSchedule schedule) {
    context.write(tx -> {
      RowTable<ScrubSchedule> rows = ScrubScheduleRow.ROWS.in(tx, poolDir.row().id());
      if (schedule == null) {
        rows.delete(ScrubScheduleRow.KEY);
      } else {
        rows.put(schedule);
      }
    });
  }

  /// The selected frozen layers, parents first.
  List<LayerRow> layers() {
    List<LayerRow> frozen = context.read(tx -> ChecksumBuilder.frozen(tx, poolDir));
    String name = spec.disk();
    if (name == null) {
      return frozen;
    }
    DiskRow disk = new Resolver(context).disk(DiskAddress.disk(poolDir.row().name(), name)).disk();
    Family family = context.read(tx -> Family.read(tx, disk.family()));
    Set<UUID> own = new HashSet<>();
    for (LayerRow top : family.layersOf(disk.id())) {
      LayerRow at = top;
      while (at != null && own.add(at.id())) {
        at = family.layer(at.parent());
      }
    }
    return frozen.stream().filter(layer -> own.contains(layer.id())).toList();
  }

  List<StateFileChecksums.StateFile> stateFiles() throws IOException {
    return spec.disk() == null ? states.files() : List.of();
  }

  /// See [Integrity#scrub].
  public ScrubResult scrub() throws IOException {
    attempt(ChecksumFiles.folder(poolDir), () -> new ChecksumCleanup(context, poolDir).run());
    verify();
    return spec.damagedOnly() ? result() : addMissing();
  }

  /// Verifies the existing checksums. Returns what was skipped, with the reasons.
  public List<String> verify() throws IOException {
    restoreRows();
    Set<UUID> suspects = verifySuspects();
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, poolDir));
    List<ChecksumRow> due =
        layers().stream()
            .filter(layer -> !suspects.contains(layer.id()))
            .flatMap(layer -> Stream.ofNullable(rows.get(layer.id())))
            .filter(row -> isDue(row.verifiedMillis(), row.isDamaged()))
            .sorted(Comparator.comparingLong(ChecksumRow::verifiedMillis))
            .toList();
    due.forEach(row -> totalBytes += file(row.layer()).toFile().length());
    for (ChecksumRow row : due) {
      attempt(file(row.layer()), () -> verify(row.layer()));
    }
    for (StateFileChecksums.StateFile file : stateFiles()) {
      StateFileChecksums.Row row = file.row();
      if (row != null && isDue(row.verifiedMillis(), row.damaged())) {
        attempt(
            file.path(),
            () -> {
              states.read(file, row, this::read);
              verified++;
            });
      }
    }
    return Stream.concat(failed.stream(), postponed.stream()).toList();
  }

  private void verify(UUID layer) throws IOException {
    new LayerVerifier(context)
        .verify(poolDir, layer, RangeSet.ALL, this::read)
        .ifPresent(_ -> verified++);
  }

  /// Verifies the layers whose files have changed, whatever the budget, and returns them.
  private Set<UUID> verifySuspects() throws IOException {
    Set<UUID> suspects = new HashSet<>();
    for (LayerRow layer : new OutsideChanges(context, poolDir).suspects(layers())) {
      suspects.add(layer.id());
      run(poolDir.file(layer), () -> verifySuspect(layer));
    }
    return suspects;
  }

  private void verifySuspect(LayerRow layer) throws IOException {
    Path file = poolDir.file(layer);
    totalBytes += file.toFile().length();
    try {
      verify(layer.id());
    } catch (ImageInUseException e) {
      if (!ImageUse.of(file).written()) {
        throw e;
      }
      failed.add(
          "%s is frozen, and another program is writing to it; see: varve doctor %s"
              .formatted(file, poolDir.row().name()));
    }
  }

  /// Checksum files outlive their rows if the metadata is rebuilt.
  private void restoreRows() {
    Set<UUID> covered = context.read(tx -> ChecksumRow.all(tx, poolDir)).keySet();
    for (LayerRow layer : layers()) {
      if (!covered.contains(layer.id())
          && Files.exists(new ChecksumFiles(poolDir).file(layer.id()))) {
        attempt(
            poolDir.file(layer),
            () -> new ChecksumBuilder(context, poolDir).add(layer.id(), null, this::read));
      }
    }
  }

  /// A time in the future counts as long ago.
  private boolean isDue(long verifiedMillis, boolean damaged) {
    Duration age = spec.olderThan();
    return (damaged || !spec.damagedOnly())
        && (age == null || Math.abs(began - verifiedMillis) >= age.toMillis());
  }

  /// See [Integrity#update].
  public ScrubResult update() throws IOException {
    verifySuspects();
    return addMissing();
  }

  private ScrubResult addMissing() throws IOException {
    Set<UUID> covered = context.read(tx -> ChecksumRow.all(tx, poolDir)).keySet();
    List<LayerRow> pending = layers().stream().filter(row -> !covered.contains(row.id())).toList();

    pending.forEach(layer -> totalBytes += poolDir.file(layer).toFile().length());
    ChecksumBuilder builder = new ChecksumBuilder(context, poolDir);
    for (LayerRow layer : pending) {
      attempt(
          poolDir.file(layer),
          () -> {
            String reason = builder.add(layer.id(), null, this::read);
            if (reason == null) {
              added++;
            } else {
              postponed.add("%s has no checksums yet: %s".formatted(poolDir.file(layer), reason));
            }
          });
    }
    for (StateFileChecksums.StateFile file : stateFiles()) {
      if (file.row() == null) {
        attempt(
            file.path(),
            () -> {
              states.read(file, null, this::read);
              added++;
            });
      }
    }
    attempt(ChecksumFiles.folder(poolDir), () -> new ChecksumCleanup(context, poolDir).run());
    states.cleanUp();
    return result();
  }

  /// See [Integrity#accept].
  public RepairResult accept() throws IOException {
    List<Damage> before = damage();
    try (PoolLocks.Held held = context.locks().tryJob(poolDir, ChecksumCleanup.LOCK)) {
      if (held == null) {
        throw new BusyException(
            ProblemCode.BUSY, "another process is changing the pool's checksums", "Try again.");
      }
      // Flattened clones must stop referring to the checksums that are about to change.
      new ChecksumCleanup(context, poolDir).run(held.fence());
      for (LayerRow layer : layers()) {
        try {
          // Accepting a layer may record damage in those above it.
          if (context
              .read(tx -> ChecksumRow.of(tx, layer))
              .filter(ChecksumRow::isDamaged)
              .isPresent()) {
            new LayerAcceptance(context, poolDir, this::read).run(held.fence(), layer);
          }
        } catch (IOException e) {
          failed.add(
              "%s got no new checksums: %s".formatted(poolDir.file(layer), Problems.reason(e)));
        }
      }
    }
    for (StateFileChecksums.StateFile file : stateFiles()) {
      if (file.row() != null && file.row().damaged()) {
        states.read(file, null, this::read);
      }
    }
    new WrittenSnapshots(context, poolDir).accept(Set.copyOf(layers())::contains);
    List<Damage> remaining = damage();
    return new RepairResult(
        Stream.concat(without(before, remaining).stream(), acceptWrites().stream()).toList(),
        remaining,
        List.copyOf(failed));
  }

  /// Accepts the writes that preceded the first checksums of the selected snapshots.
  private List<Damage> acceptWrites() throws IOException {
    SnapshotWatches watches = new SnapshotWatches(context, poolDir);
    Set<UUID> selected = layers().stream().map(LayerRow::id).collect(Collectors.toSet());
    Set<UUID> covered = context.read(tx -> ChecksumRow.all(tx, poolDir)).keySet();
    List<Damage> accepted = new ArrayList<>();
    for (SnapshotRow snapshot : watches.written()) {
      if (selected.contains(snapshot.layer())) {
        watches.accept(snapshot, !covered.contains(snapshot.layer()));
        accepted.add(describeWrite(context, poolDir, snapshot));
      }
    }
    return accepted;
  }

  static Damage describeWrite(Context context, PoolDirectory poolDir, SnapshotRow snapshot) {
    String disk = context.read(tx -> Layers.requireDisk(tx, snapshot.disk())).name();
    String address = poolDir.row().name() + "/" + disk + "@" + snapshot.name();
    return new Damage(
        poolDir.file(PoolDirectory.fileName(snapshot.layer())),
        "it was written before it had checksums",
        List.of(new Damage.Affected(address, List.of())),
        true,
        disk);
  }

  static List<Damage> without(List<Damage> before, List<Damage> remaining) {
    Set<Path> left = remaining.stream().map(Damage::file).collect(Collectors.toSet());
    return before.stream().filter(each -> !left.contains(each.file())).toList();
  }

  /// The selected layers with recorded damage, parents first.
  List<LayerRow> damagedLayers() {
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, poolDir));
    return layers().stream()
        .filter(layer -> rows.containsKey(layer.id()) && rows.get(layer.id()).isDamaged())
        .toList();
  }

  /// The recorded damage of the selection.
  List<Damage> damage() throws IOException {
    if (spec.disk() == null) {
      return new KnownDamage(context).all(poolDir);
    }
    Set<UUID> ids = layers().stream().map(LayerRow::id).collect(Collectors.toSet());
    return new KnownDamage(context).of(poolDir, layer -> ids.contains(layer.id()));
  }

  private ScrubResult result() throws IOException {
    return new ScrubResult(
        verified, added, readBytes, List.copyOf(postponed), List.copyOf(failed), damage());
  }

  private Path file(UUID layer) {
    return poolDir.file(PoolDirectory.fileName(layer));
  }

  /// Pauses count even if the clock was set back.
  private Instant rateClock() {
    return Instant.ofEpochMilli(Math.max(context.now(), began + pausedMillis));
  }

  private void pause(Duration time) {
    context.config().pause().pause(time);
    pausedMillis += time.toMillis();
  }

  void read(long bytes) {
    readBytes += bytes;
    rate.add(bytes);
    guests.pauseIfDue();
    context.config().progress().progress("checksums", readBytes, Math.max(readBytes, totalBytes));
    do {
      Waits.requireWanted();
    } while (rate.pauseIfEarly());
  }

  /// Does nothing once the budget is spent.
  private void attempt(Path file, Fence.Action work) {
    Duration budget = spec.budget();
    if (budget == null || verified + added == 0 || context.now() - began <= budget.toMillis()) {
      run(file, work);
    }
  }

  private void run(Path file, Fence.Action work) {
    try {
      work.run();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      boolean busy = e instanceof BusyException || e instanceof ImageInUseException;
      (busy ? postponed : failed).add("%s was not checked: %s".formatted(file, Problems.reason(e)));
    }
  }
}
