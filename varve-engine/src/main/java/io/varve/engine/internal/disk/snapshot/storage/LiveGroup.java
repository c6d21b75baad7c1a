// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.StateFolder;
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
  /// One disk of the group: the layer that the VM writes to before the switch, and the one after
  /// it.
  record Member(UUID pool, UUID old, UUID next) {
    private String encode() {
      return pool + "/" + old + "/" + next;
    }

    /// Encodes the members as the `group` argument of each intent.
    static String encode(List<Member> all) {
      return String.join(" ", all.stream().map(Member::encode).toList());
    }

    private static Member decode(String text) {
      String[] ids = text.split("/", -1);
      return new Member(UUID.fromString(ids[0]), UUID.fromString(ids[1]), UUID.fromString(ids[2]));
    }

    PoolDirectory poolDir(Context context) {
      return new PoolDirectory(context.read(tx -> tx.pool(pool)).orElseThrow());
    }

    Path file(Context context, UUID layer) {
      return poolDir(context).file(PoolDirectory.fileName(layer));
    }
  }

  /// The maximum time that a VM may take to close its old layer. Closing writes to the file.
  private static final Duration MAX_CLOSE_TIME = Duration.ofSeconds(5);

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

  /// All disks of the operation, except those in a pool that has since been lost and forgotten.
  List<Member> members() {
    return args.list("group").stream()
        .map(Member::decode)
        .filter(each -> context.read(tx -> tx.pool(each.pool())).isPresent())
        .toList();
  }

  /// The folder for the VM state, which belongs to the pool of the first disk.
  StateFolder stateFolder() {
    return StateFolder.of(context, members().getFirst().poolDir(context));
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
  boolean switched(Steps.Condition condition) throws IOException {
    return group.goesForward(_ -> evaluate(condition));
  }

  /// Decides again after a crash, unless a disk is finished or its pool is not mounted. A VM may
  /// have been started on the old layers since the decision was recorded.
  void reconsider(Steps.Condition condition) throws IOException {
    if (left().size() == args.list("group").size()
        && members().stream().allMatch(each -> Files.exists(each.file(context, each.old())))) {
      group.decide(evaluate(condition), IntentGroup.Left::args);
    }
  }

  private boolean evaluate(Steps.Condition condition) throws IOException {
    for (Member member : members()) {
      member.poolDir(context).requirePresent();
    }
    return condition.holds();
  }

  /// Replays the pending writes that a server left if it was killed during the switch.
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
      Path old = each.poolDir().file(PoolDirectory.fileName(each.args().id("layer")));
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
  boolean staysOnOldLayer(PoolDirectory poolDir, VmConnector connector) throws IOException {
    Path old = poolDir.file(PoolDirectory.fileName(args.id("layer")));
    Path next = poolDir.file(PoolDirectory.fileName(args.id("next")));
    if (!OldLayer.isActive(old) || (Files.exists(next) && ImageUse.of(next).written())) {
      return false;
    }
    String stamp = args.textOrNull("stamp");
    if (!Files.exists(next) || OldLayer.isWatched(stamp)) {
      return !Files.exists(next) || !OldLayer.isUnwritten(old, stamp);
    }
    Instant closed = Files.getLastModifiedTime(next).toInstant().plus(MAX_CLOSE_TIME);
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

  /// The disks that have been neither completed nor rolled back yet.
  List<IntentGroup.Left> left() {
    return group.left();
  }

  /// The new layers of the remaining disks, in the form that a VM driver accepts.
  List<NewLayer> layersLeft() {
    return left().stream().map(LiveGroup::layer).toList();
  }

  private static NewLayer layer(IntentGroup.Left each) {
    Args args = each.args();
    Path old = each.poolDir().file(PoolDirectory.fileName(args.id("layer")));
    return new NewLayer(
        new VmDisk(args.text("device"), old, true),
        each.poolDir().file(PoolDirectory.fileName(args.id("next"))),
        args.id("next"));
  }

  /// True if the current command applies to the VM or to one of the remaining disks; see
  /// [EngineCall#means].
  boolean isMeant() {
    return EngineCall.means(args.text("vm"))
        || left().stream().anyMatch(each -> EngineCall.means(each.args().id("disk")));
  }

  /// The file that the VM or its stored definition uses for this device; null if there is none.
  ///
  /// @throws BusyException if the VM does not respond, and the image locks are inconclusive
  private @Nullable Path currentFile(VmConnector connector, String device) throws IOException {
    try (VmSession session = connector.writer(writerName(connector))) {
      return session.vm().disks().stream()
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

  /// The name of the disks' writer: the VM itself, or Varve's server if it serves the VM's disks.
  private String writerName(VmConnector connector) throws IOException {
    return connector.writerOf(args.text("vm"));
  }

  /// True if the VM's disks are, or were, open in Varve's server.
  boolean isServed(VmConnector connector) throws IOException {
    return connector.catalog().find(args.text("vm")).filter(RegisteredVm::isServed).isPresent();
  }

  /// True if the disks' server was killed.
  ///
  /// @throws BusyException instead of returning true, unless this is recovery from a crash. The
  ///   intent then stays for the next server, which must find the layers unchanged
  boolean isServerGone(VmConnector connector) throws IOException {
    if (!isServed(connector) || !connector.writers().isGone(writerName(connector))) {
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

  /// True if the VM or its definition uses one of the new layers for this intent's device.
  boolean isNamed(VmConnector connector) throws IOException {
    return isNamed(connector, args.text("device"));
  }

  boolean isNamed(VmConnector connector, String device) throws IOException {
    Path now = currentFile(connector, device);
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

  /// Waits until the VM has finished the request, because libvirt continues a request whose sender
  /// has died. If the VM is unreachable, its image locks decide.
  void settle(VmConnector connector) throws IOException {
    try (VmSession session = connector.writer(writerName(connector))) {
      try {
        session.vm().recover(List.of(), false);
      } catch (VmGoneException | NoAnswerException _) {
        // The caller checks the image locks next.
      } catch (VmException e) {
        throw busy(e);
      }
    } catch (VmException | NotFoundException _) {
      // The caller checks the image locks next.
    }
  }

  /// Points the VM's stored definition at this disk's new layer, without backing files.
  void follow(VmConnector connector) throws IOException {
    List<NewLayer> layers = left().stream().filter(this::isThis).map(LiveGroup::layer).toList();
    try (VmSession session = connector.writer(writerName(connector))) {
      session.vm().moved(layers);
    } catch (VmGoneException | NotFoundException _) {
      // There is no definition to update.
    } catch (VmException e) {
      // A stopped VM would start on the frozen layer. A running one was switched by its hypervisor,
      // which updated the definition.
      if (!layers.isEmpty() && !LiveSwitch.isOpen(layers.getFirst().file())) {
        throw busy(e);
      }
    }
  }

  /// Makes the VM close all new layers and resume its guest. A switch request that is still pending
  /// fails from then on, so only after this call is it certain that the VM will not switch.
  void letAllGo(VmConnector connector, boolean thaw) throws IOException {
    letGo(connector, layersLeft(), thaw);
  }

  /// Makes the VM close the layer that was prepared for it, if it is unused, and resume its guest.
  ///
  /// @param unused the layer, or null if the VM writes to it
  /// @param thaw true if the operation was going to freeze the guest
  void letGo(VmConnector connector, @Nullable Path unused, boolean thaw) throws IOException {
    VmDisk disk = new VmDisk(args.text("device"), Path.of(""), true);
    letGo(
        connector,
        unused == null ? List.of() : List.of(new NewLayer(disk, unused, args.id("next"))),
        thaw);
  }

  private void letGo(VmConnector connector, List<NewLayer> unused, boolean thaw)
      throws IOException {
    if (thaw) {
      thawServed(connector);
    }
    boolean open = false;
    for (NewLayer layer : unused) {
      open |= LiveSwitch.isOpen(layer.file());
    }
    if (!open && !thaw) {
      return;
    }
    try (VmSession session = connector.writer(writerName(connector))) {
      session.vm().recover(unused, thaw);
    } catch (IOException | NotFoundException e) {
      // A VM that has exited has no open files and no paused guest. One that is no longer
      // registered must be registered again only if it has the layer open.
      if (open || !(e instanceof VmGoneException || e instanceof NotFoundException)) {
        throw busy(e);
      }
    }
  }

  /// A guest cannot be thawed until the server has its disk open. The server then thaws it.
  private void thawServed(VmConnector connector) throws IOException {
    RegisteredVm vm = connector.catalog().find(args.text("vm")).orElse(null);
    if (vm != null
        && vm.isServed()
        && vm.hasHypervisor()
        && currentFile(connector, args.text("device")) != null) {
      GuestMarker.release(vm);
    }
  }

  /// True if the VM is off and has a definition to start it from.
  boolean isOff(VmConnector connector) throws IOException {
    try (VmSession session = connector.writer(writerName(connector))) {
      return session.vm().state() == VmState.OFF;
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
