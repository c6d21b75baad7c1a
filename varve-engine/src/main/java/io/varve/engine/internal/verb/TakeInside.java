// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.verb;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.journal.Group;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.ListedVerb;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.internal.vm.Runner;
import io.varve.engine.internal.vm.Runners;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Takes compute snapshots of several disks at one instant, each inside its image. The VM that has
/// the images open changes them, or Varve one by one while they are at rest.
///
/// A VM carries out its order also when Varve has died. So recovery thaws the guest, waits for the
/// VM, and looks into the images then: if each has the snapshot, the catalog learns of them, else
/// it is deleted where it is.
public final class TakeInside extends ListedVerb<TakeInside.Taken> {
  /// @param vm that changes the images; null while they are at rest
  record Taken(
      UUID disk,
      UUID group,
      String file,
      UUID layer,
      String name,
      boolean quiesce,
      @Nullable String vm,
      @Nullable String remark) {}

  private final Runners runners;

  public TakeInside(Context context, Journal journal, Runners runners) {
    super("snapshot-inside", Taken.class, context, journal);
    this.runners = runners;
  }

  /// An order to the VM.
  @FunctionalInterface
  public interface Order {
    SwitchOutcome give(InsideSnapshots vm, List<VmDisk> disks) throws VmException;
  }

  /// Has the VM take them, under the locks of all families; the name is free on each disk.
  ///
  /// @param quiesce the order freezes the guest
  public SwitchOutcome take(
      Runner runner,
      List<LiveDisk> disks,
      String name,
      boolean quiesce,
      PendingRemark remark,
      Order order)
      throws IOException {
    // A refusal leaves nothing in the journal.
    InsideSnapshots inside = runner.vm().inside();
    List<SwitchOutcome> outcome = new ArrayList<>();
    runAll(
        this,
        parts(disks.stream().map(LiveDisk::found).toList(), name, quiesce, runner.name(), remark),
        first ->
            first
                .onFailure(runner::close)
                .step("change", () -> outcome.add(order.give(inside, LiveDisk.open(disks)))));
    return outcome.getFirst();
  }

  /// Takes them of disks at rest, under the locks of all families; the name is free on each disk.
  public void takeAtRest(List<Resolver.Found> disks, String name, PendingRemark remark)
      throws IOException {
    for (Resolver.Found found : disks) {
      // A refusal because of a running VM leaves nothing in the journal.
      LayerFiles.claim(found.site().file(Layers.active(context, found.disk()))).close();
    }
    Instant when = Instant.ofEpochMilli(context.now());
    runAll(
        this,
        parts(disks, name, false, null, remark),
        first ->
            first.step(
                "change",
                () -> {
                  for (Resolver.Found found : disks) {
                    take(found, name, when);
                  }
                }));
  }

  private void take(Resolver.Found found, String name, Instant when) throws IOException {
    LayerRow active = Layers.active(context, found.disk());
    try (Qcow2Layer layer = LayerFiles.openActive(found.site().file(active), active.id())) {
      layer.snapshots().create(name, when);
      layer.flush();
    }
  }

  private List<Journal.Part> parts(
      List<Resolver.Found> disks,
      String name,
      boolean quiesce,
      @Nullable String vm,
      PendingRemark remark) {
    UUID group = context.newId();
    List<Journal.Part> parts = new ArrayList<>();
    for (Resolver.Found found : disks) {
      LayerRow active = Layers.active(context, found.disk());
      parts.add(
          part(
              found.site(),
              found.disk().family(),
              new Taken(
                  found.disk().id(),
                  group,
                  active.file(),
                  active.id(),
                  name,
                  quiesce,
                  vm,
                  remark.encode())));
    }
    return parts;
  }

  @Override
  protected void list(Steps steps, Taken it) {
    ImageOwner image = new ImageOwner(runners, steps.site(), steps.args());
    steps
        .settled(() -> image.settle(steps.crashed()))
        .undone(
            "undo",
            () -> {
              Optional<InternalSnapshot> made = image.find(it.name);
              if (made.isPresent()) {
                image.delete(made.get());
              }
            })
        .decided(() ->
            steps.group().goesForward(all -> steps.crashed() && allHave(all, it.name))
                && image.find(it.name).isPresent())
        .commit(() -> {
          NewImage now = image.look();
          return ComputeRecords.created(it.disk, now, now.named(it.name), it.remark);
        });
  }

  private boolean allHave(List<Group.Left> all, String name) throws IOException {
    for (Group.Left each : all) {
      if (new ImageOwner(runners, each.site(), each.args()).find(name).isEmpty()) {
        return false;
      }
    }
    return true;
  }
}
