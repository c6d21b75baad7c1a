// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.snapshot.storage;

import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.internal.journal.IntentGroup;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.machine.GuestMarker;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmRegistry;
import io.varve.engine.internal.open.OldLayer;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.EngineCall;
import io.varve.engine.internal.pool.PendingWrites;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.state.StateFolder;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The disks of a VM that one operation changes. Recovery may have finished some of them.
///
/// Each intent records `group` (all disks), `vm` and `device`. It also records `stamp`, if the old
/// layer is watched for writes.
final class LiveGroup {
  /// One disk: the layer that the VM wrote to, and the one that it is to write to.
  record Member(UUID pool, UUID old, UUID next) {
    private String encode() {
      return pool + "/" + old + "/" + next;
    }

    /// As each intent holds them.
    static String encode(List<Member> all) {
      return String.join(" ", all.stream().map(Member::encode).toList());
    }

    private static Member decode(String text) {
      String[] ids = text.split("/", -1);
      return new Member(UUID.fromString(ids[0]), UUID.fromString(ids[1]), UUID.fromString(ids[2]));
    }

    PoolSite site(Context context) {
      return new PoolSite(context.read(tx -> tx.pool(pool)).orElseThrow());
    }

    Path file(Context context, UUID layer) {
      return site(context).file(PoolSite.fileName(layer));
    }
  }

  /// How long a VM may take to close its old layer, which writes to it.
  private static final Duration LONGEST_CLOSE = Duration.ofSeconds(5);

  private final Context context;
  private final IntentGroup group;
  private final Args args;
  private final boolean crashed;

  LiveGroup(Context context, Steps steps) {
    this.crashed = steps.crashed();
    this.context = context;
    this.group = steps.group();
    this.args = steps.args();
  }

  /// All disks of the operation, but those of a pool that was lost and forgotten since.
  List<Member> members() {
    return args.list("group").stream()
        .map(Member::decode)
        .filter(each -> context.read(tx -> tx.pool(each.pool())).isPresent())
        .toList();
  }

  /// What is kept beside the disks lies in the pool of the first.
  StateFolder stateFolder() {
    return StateFolder.of(context, members().getFirst().site(context));
  }

  /// Completes the VM state, if there is one. It must precede the first commit, because nothing
  /// would complete it after the last intent has gone.
  void completeState(@Nullable UUID state) throws IOException {
    if (state != null) {
      stateFolder().completeAfterCrash(state, args.list("group").size());
    }
  }

  void discardState(@Nullable UUID state) throws IOException {
    if (state != null) {
      stateFolder().discard(state);
    }
  }

  /// True if the VM has switched to the new layers, or all disks of a stopped VM have. The first
  /// disk that is recovered decides for all.
  boolean switched(Steps.Condition question) throws IOException {
    return group.goesForward(_ -> ask(question));
  }

  /// Decides again after a crash, unless a disk is finished or its pool is not mounted. A VM may
  /// have been started on the old layers since the decision was recorded.
  void reconsider(Steps.Condition question) throws IOException {
    if (left().size() == args.list("group").size()
        && members().stream().allMatch(each -> Files.exists(each.file(context, each.old())))) {
      group.decide(ask(question), IntentGroup.Left::args);
    }
  }

  private boolean ask(Steps.Condition question) throws IOException {
    for (Member member : members()) {
      member.site(context).requirePresent();
    }
    return question.holds();
  }

  /// Replays what a server left when it was killed during the switch.
  void replayOldLayers() throws IOException {
    for (Member member : members()) {
      Path old = member.file(context, member.old());
      if (Files.exists(old) && !ImageUse.of(old).written()) {
        PendingWrites.replay(old, LockMode.FILLER);
      }
    }
  }

  /// Records that the disks have switched.
  void decide() throws IOException {
    group.decide(true, IntentGroup.Left::args);
  }

  /// Records that the disks of another group of the same operation have switched.
  void decide(String otherGroup) throws IOException {
    group.other(otherGroup).decide(true, IntentGroup.Left::args);
  }

  /// Like [#decide()], for a VM that has closed the old layers, so that they can be watched.
  void decideClosed() throws IOException {
    group.decide(true, LiveGroup::watched);
  }

  private static Args watched(IntentGroup.Left each) throws IOException {
    try {
      Path old = each.site().file(PoolSite.fileName(each.args().id("layer")));
      return each.args().with("stamp", OldLayer.watch(old));
    } catch (ImageInUseException _) {
      // The step that deletes or freezes the layer reports that.
      return each.args();
    }
  }

  /// True if this disk must stay on its old layer although the VM had switched: a VM has written to
  /// that layer since, or the administrator has removed the new one.
  ///
  /// Nothing can mark a layer while QEMU writes to it, so after a crash directly after the switch,
  /// only the modification times can hint at later writes. They prove nothing, and choose neither
  /// layer.
  ///
  /// @throws BusyException if both layers seem to have been written, until the administrator
  ///   chooses
  boolean staysOnOldLayer(PoolSite site, VmConnector connector) throws IOException {
    Path old = site.file(PoolSite.fileName(args.id("layer")));
    Path next = site.file(PoolSite.fileName(args.id("next")));
    if (!OldLayer.isActive(old) || (Files.exists(next) && ImageUse.of(next).written())) {
      return false;
    }
    String stamp = args.textOrNull("stamp");
    if (!Files.exists(next) || OldLayer.isWatched(stamp)) {
      return !Files.exists(next) || !OldLayer.isUnwritten(old, stamp);
    }
    Instant closed = Files.getLastModifiedTime(next).toInstant().plus(LONGEST_CLOSE);
    if (Files.getLastModifiedTime(old).toInstant().isAfter(closed)
        && !isServed(connector)
        && LiveSwitch.holdsData(next)) {
      throw LiveSwitch.diverged(next);
    }
    return false;
  }

  private boolean isThis(IntentGroup.Left each) {
    return each.args().id("next").equals(args.id("next"));
  }

  /// The disks that are not dealt with yet.
  List<IntentGroup.Left> left() {
    return group.left();
  }

  /// The new layers of these disks, as a driver takes them.
  List<NewLayer> layersLeft() {
    return left().stream().map(LiveGroup::layer).toList();
  }

  private static NewLayer layer(IntentGroup.Left each) {
    Args args = each.args();
    Path old = each.site().file(PoolSite.fileName(args.id("layer")));
    return new NewLayer(
        new VmDisk(args.text("device"), old, true),
        each.site().file(PoolSite.fileName(args.id("next"))),
        args.id("next"));
  }

  /// True if the caller means the VM, or one of the disks that are left.
  boolean isMeant() {
    return EngineCall.means(args.text("vm"))
        || left().stream().anyMatch(each -> EngineCall.means(each.args().id("disk")));
  }

  /// The file that the VM, or its stored definition, has as a disk; null if there is none.
  ///
  /// @throws BusyException if the VM does not answer, and the image locks do not show it either
  private @Nullable Path diskNow(VmConnector runners, String device) throws IOException {
    try (Runner runner = runners.connect(program(runners))) {
      return runner.vm().disks().stream()
          .filter(disk -> disk.device().equals(device))
          .map(VmDisk::file)
          .findFirst()
          .orElse(null);
    } catch (VmGoneException | NotFoundException _) {
      return null;
    } catch (VmException e) {
      // A running VM holds locks. A stored definition may name a new layer without any.
      for (Member member : members()) {
        if (LiveSwitch.isOpen(member.file(context, member.old()))) {
          return null;
        }
      }
      throw busy(e);
    }
  }

  /// The name of what has the disks open: the VM, or Varve's own server, which may have those of a
  /// VM with a name.
  private String program(VmConnector runners) throws IOException {
    return runners.writerOf(args.text("vm"));
  }

  /// True if Varve's own server has the disks open, or had.
  boolean isServed(VmConnector runners) throws IOException {
    return runners.registry().find(args.text("vm")).filter(VmRegistry.Entry::isServed).isPresent();
  }

  /// True if that was killed. The operation that meets this leaves its intent to the next server,
  /// which has to find the layers as they were.
  boolean isServerGone(VmConnector runners) throws IOException {
    if (!isServed(runners) || !runners.writers().isGone(program(runners))) {
      return false;
    }
    if (!crashed) {
      throw new BusyException(
          ProblemCode.BUSY,
          "varve serve stopped while it was switching to new layers",
          "Start it, then check whether the snapshot exists: varve serve.");
    }
    return true;
  }

  /// True if the VM, or its definition, has one of the new layers as the disk of these args.
  boolean isNamed(VmConnector runners) throws IOException {
    return isNamed(runners, args.text("device"));
  }

  boolean isNamed(VmConnector runners, String device) throws IOException {
    Path now = diskNow(runners, device);
    if (now == null || !Files.exists(now)) {
      return false;
    }
    for (Member member : members()) {
      Path next = member.file(context, member.next());
      if (Files.exists(next) && Files.isSameFile(next, now)) {
        return true;
      }
    }
    return false;
  }

  /// Waits until the VM is done with the order: libvirt goes on with one whose sender has died. A
  /// VM that cannot be reached is judged by its locks.
  void settle(VmConnector runners) throws IOException {
    try (Runner runner = runners.connect(program(runners))) {
      try {
        runner.vm().recover(List.of(), false);
      } catch (VmGoneException | NoAnswerException _) {
        // As above.
      } catch (VmException e) {
        throw busy(e);
      }
    } catch (VmException | NotFoundException _) {
      // As above.
    }
  }

  /// Has the stored definition of the VM name the new layer of this disk, and none below it.
  void follow(VmConnector runners) throws IOException {
    List<NewLayer> layers = left().stream().filter(this::isThis).map(LiveGroup::layer).toList();
    try (Runner runner = runners.connect(program(runners))) {
      runner.vm().moved(layers);
    } catch (VmGoneException | NotFoundException _) {
      // There is no definition to update.
    } catch (VmException e) {
      // A VM that is off would start on the frozen layer. One that runs was switched by its own
      // program, which updated the definition.
      if (!layers.isEmpty() && !LiveSwitch.isOpen(layers.getFirst().file())) {
        throw busy(e);
      }
    }
  }

  /// The VM closes all new layers, and its guest goes on. An order to switch that the VM has yet to
  /// carry out fails from then on, so that only then it is certain that it does not switch.
  void letAllGo(VmConnector runners, boolean thaw) throws IOException {
    letGo(runners, layersLeft(), thaw);
  }

  /// The VM closes what was prepared for it and is not in use, and its guest goes on.
  ///
  /// @param unused the layer, or null if the VM writes to it
  /// @param thaw the operation was to freeze the guest
  void letGo(VmConnector runners, @Nullable Path unused, boolean thaw) throws IOException {
    VmDisk disk = new VmDisk(args.text("device"), Path.of(""), true);
    letGo(
        runners,
        unused == null ? List.of() : List.of(new NewLayer(disk, unused, args.id("next"))),
        thaw);
  }

  private void letGo(VmConnector runners, List<NewLayer> unused, boolean thaw) throws IOException {
    if (thaw) {
      thawServed(runners);
    }
    boolean open = false;
    for (NewLayer layer : unused) {
      open |= LiveSwitch.isOpen(layer.file());
    }
    if (!open && !thaw) {
      return;
    }
    try (Runner runner = runners.connect(program(runners))) {
      runner.vm().recover(unused, thaw);
    } catch (IOException | NotFoundException e) {
      // A VM that has ended has nothing open, and no guest that stands. One that was forgotten has
      // to be made known again only where it has the layer open.
      if (open || !(e instanceof VmGoneException || e instanceof NotFoundException)) {
        throw busy(e);
      }
    }
  }

  /// A guest cannot thaw before the server has its disk open. The server thaws it then.
  private void thawServed(VmConnector runners) throws IOException {
    VmRegistry.Entry vm = runners.registry().find(args.text("vm")).orElse(null);
    if (vm != null
        && vm.isServed()
        && vm.hasHypervisor()
        && diskNow(runners, args.text("device")) != null) {
      GuestMarker.release(vm);
    }
  }

  /// True if the VM is off and has a definition to start it from.
  boolean isOff(VmConnector runners) throws IOException {
    try (Runner runner = runners.connect(program(runners))) {
      return runner.vm().state() == VmState.OFF;
    } catch (VmGoneException | NotFoundException _) {
      return false;
    } catch (VmException e) {
      throw busy(e);
    }
  }

  private BusyException busy(Exception e) {
    return new BusyException(
        ProblemCode.BUSY,
        "an operation on VM '%s' was interrupted, and the VM does not answer: %s"
            .formatted(args.text("vm"), e.getMessage()),
        "Make sure that its monitor or libvirt can be reached, or shut the VM down,"
            + " then try again.",
        e);
  }
}
