// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.core.Resize;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.Handover;
import io.varve.engine.internal.vm.relocate.SourceImage;
import io.varve.engine.model.NodeRole;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmStorage;
import io.varve.image.BackingReference;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.Directories;
import io.varve.image.words.ShellWord;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The intake of one device. Its foreign files stay open, and unchanged, until the switch.
final class DiskIntake implements Closeable {
  /// In the name of the overlay that takes a running guest's writes while its former top file is
  /// read.
  private static final String SCRATCH = ".take-in-";

  private final Context context;
  private final IntakeSurvey survey;
  private final Drift drift;
  private final ResolvedDisk disk;
  final LayerWriter writer;
  private final List<ForeignState> states;

  /// The device's files, top first.
  private final List<SourceImage> chain = new ArrayList<>();

  private final Set<Path> obsolete = new LinkedHashSet<>();
  private final List<Path> staying = new ArrayList<>();
  private @Nullable LayerRow written;

  /// The newest snapshot that the new layers can rely on.
  private @Nullable UUID anchor;

  private boolean intact = true;

  DiskIntake(Context context, IntakeSurvey survey, Drift drift) {
    this.context = context;
    this.survey = survey;
    this.drift = drift;
    this.disk = drift.disk();
    this.writer = new LayerWriter(context, disk);
    this.states =
        survey.groups.stream()
            .flatMap(group -> group.states().stream())
            .filter(each -> each.drift().equals(drift))
            .toList();
  }

  static boolean isScratch(Path file) {
    return String.valueOf(file.getFileName()).contains(SCRATCH);
  }

  /// Opens and checks the files, and changes nothing.
  void open(VmSession session) throws IOException {
    VmStorage.Drive drive = survey.drive(drift);
    String obstacle = drive.encrypted() ? "encrypted" : drive.obstacle();
    if (obstacle != null && !obstacle.equals(VmStorage.Drive.NOT_STORED)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s is %s".formatted(drift.device().device(), obstacle),
          "Change that with virsh edit.");
    }
    if (survey.isRunning()) {
      Handover.requireCopyable(session, drift.device().device());
      if (!ImageUse.of(drift.device().file()).written()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "QEMU has released the files of VM '%s', as it does when it saves the memory of a paused guest"
                .formatted(session.name()),
            "Resume it with virsh resume, or shut it down.");
      }
    } else {
      LayerFiles.requireUnwritten(drift.device().file());
    }
    if (isDisplaced() && Files.exists(drift.activeFile())) {
      LayerFiles.requireUnwritten(drift.activeFile());
    }
    for (SourceImage image = writer.open(drift.device().file(), drive.format());
        image != null;
        image = image.base()) {
      chain.add(image);
    }
    Resize.requireSize(top().size());
    requireAsDefined(drive);
    for (ForeignState state : states) {
      writer.open(state.file(), state.format());
    }
    findAnchor();
    sortFiles();
    requireUnneeded();
    requireBitmapsKept();
  }

  private SourceImage top() {
    return chain.getFirst();
  }

  private boolean isDisplaced() {
    return drift.kind() == Drift.Kind.DISPLACED;
  }

  /// QEMU reads the chain that the definition names. Below a layer, that may list files that were
  /// merged since.
  private void requireAsDefined(VmStorage.Drive drive) throws IOException {
    List<Path> named = drive.backingFiles();
    for (int i = 0;
        i < chain.size() && new OwnFiles(context).layer(chain.get(i).file()) == null;
        i++) {
      SourceImage base = chain.get(i).base();
      boolean differs =
          i < named.size()
              ? base == null
                  || !Files.exists(named.get(i))
                  || !Files.isSameFile(named.get(i), base.file())
              : drive.complete() && base != null;
      if (differs) {
        throw LayerWriter.unsupported(
            "the domain names another backing file for %s than its header"
                .formatted(chain.get(i).file()));
      }
    }
  }

  /// A retired layer cannot be the anchor, because jobs change what its known readers do not see.
  private void findAnchor() throws IOException {
    for (SourceImage image : chain) {
      LayerRow layer = new OwnFiles(context).layer(image.file());
      written = layer != null && layer.role() != NodeRole.ACTIVE ? layer : null;
      if (!isScratch(image.file())) {
        break;
      }
    }
    LayerRow active = Layers.active(context, disk.disk());
    boolean trusted = true;
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, active)).reversed()) {
      Path file = disk.poolDir().file(layer);
      intact =
          intact
              && LayerHeaders.read(file).isPresent()
              && !LayerHeaders.isRewritten(file)
              && LayerFiles.isLayer(file, layer.id());
      trusted &= intact && !layer.equals(written);
      if (trusted && layer.role() == NodeRole.SNAPSHOT) {
        anchor = layer.id();
      }
    }
  }

  /// An overlay on a layer would not survive the next merge, so it goes. An independent image
  /// stays.
  private void sortFiles() throws IOException {
    for (SourceImage image : writer.images()) {
      if (new OwnFiles(context).layer(image.file()) == null) {
        boolean dependent = false;
        for (SourceImage below = image; below != null; below = below.base()) {
          dependent |= below.file().startsWith(disk.poolDir().folder().toRealPath());
        }
        (dependent && Files.isRegularFile(image.file()) ? obsolete : staying).add(image.file());
      }
    }
  }

  private void requireUnneeded() throws IOException {
    Set<Path> gone = new HashSet<>(obsolete);
    if (!keepsOld() && Files.exists(drift.activeFile())) {
      gone.add(drift.activeFile().toRealPath());
    }
    Map<Path, String> readers = new LinkedHashMap<>();
    survey
        .storage
        .filesOfOtherVms()
        .forEach((file, vm) -> readers.put(file, "the domain '%s'".formatted(vm)));
    survey.vm.disks().stream()
        .filter(each -> !each.equals(drift.device()))
        .forEach(each -> readers.put(each.file(), each.device()));
    for (Path file : LayerFiles.list(disk.poolDir().folder().toRealPath())) {
      if (String.valueOf(file.getFileName()).startsWith(disk.disk().activeLayer() + SCRATCH)
          && !obsolete.contains(file)
          && isEmpty(file)) {
        obsolete.add(file);
      }
      if (PoolDirectory.layerOf(file).isEmpty() && !obsolete.contains(file)) {
        readers.putIfAbsent(file, "the overlay " + file);
      }
    }
    for (Map.Entry<Path, String> reader : readers.entrySet()) {
      if (!Collections.disjoint(BackingName.chain(reader.getKey()), gone)) {
        throw new BusyException(
            ProblemCode.CONFLICT,
            "%s is backed by a file of %s".formatted(reader.getValue(), drift.device().device()),
            "Remove it if its data is not needed, or make its image standalone: qemu-img rebase -b"
                + " '' "
                + ShellWord.of(reader.getKey()));
      }
    }
  }

  private static boolean isEmpty(Path file) throws IOException {
    try (Qcow2Layer image = LayerFiles.openToInspect(file)) {
      return !FileFacts.holdsAnything(image);
    }
  }

  /// The qcow2 files from this one down to the anchor.
  private List<Qcow2Layer> aboveAnchor(@Nullable SourceImage from) throws IOException {
    List<Qcow2Layer> layers = new ArrayList<>();
    for (SourceImage image = from;
        image != null
            && image.qcow2() != null
            && PoolDirectory.layerOf(image.file()).filter(id -> id.equals(anchor)).isEmpty();
        image = image.base()) {
      layers.add(image.qcow2());
    }
    return layers;
  }

  private boolean hasBitmaps(@Nullable SourceImage from) throws IOException {
    for (Qcow2Layer layer : aboveAnchor(from)) {
      if (!layer.bitmaps().list().isEmpty()) {
        return true;
      }
    }
    return false;
  }

  /// libvirt carries over the bitmaps of the top file. Without their older parts, an incremental
  /// backup would miss changes.
  private void requireBitmapsKept() throws IOException {
    SourceImage below = needsScratch() ? top() : top().base();
    if (survey.isRunning() && hasBitmaps(below) && external(below).isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "%s has the dirty bitmaps of a backup tool, which would become incomplete"
              .formatted(drift.device().device()),
          "Shut the VM down, then repeat the command.");
    }
  }

  private Optional<ForeignState> external(@Nullable SourceImage image) {
    return states.stream()
        .filter(each -> image != null && each.inside() == null && each.file().equals(image.file()))
        .findFirst();
  }

  /// True if a block copy of the top file would store data again that snapshots have.
  boolean needsScratch() throws IOException {
    return survey.isRunning() && (top().base() == null || !top().internalSnapshots().isEmpty());
  }

  /// Switches the running VM to an empty overlay. The VM is complete before and after, so there is
  /// nothing to recover.
  void addScratch(VmSession session) throws IOException {
    Path file = disk.poolDir().file(disk.disk().activeLayer() + SCRATCH + context.newId());
    BackingReference backing =
        new BackingReference(drift.device().file().toString(), survey.drive(drift).format());
    LayerFiles.make(
        writer.fence(),
        file,
        Qcow2CreateOptions.ofSize(top().size()).withBacking(backing),
        ownerFile(),
        null);
    Directories.flush(disk.poolDir().folder());
    context.step(SwitchIntake.NAME, "overlay");
    session
        .vm()
        .switchTo(
            List.of(new NewLayer(drift.device(), file, disk.disk().activeLayer())),
            new SwitchOrder(false, null, null));
  }

  Path ownerFile() {
    return Files.isRegularFile(top().file()) || Files.notExists(drift.activeFile())
        ? top().file()
        : drift.activeFile();
  }

  boolean keepsOld() {
    return isDisplaced() && intact;
  }

  String address() {
    return disk.address();
  }

  boolean has(ForeignState state) {
    return states.contains(state);
  }

  List<String> notes() throws IOException {
    List<String> notes = new ArrayList<>();
    staying.stream()
        .limit(1)
        .forEach(file -> notes.add(file + " stays in place, and the VM no longer uses it"));
    if (isDisplaced() && !intact && Files.exists(drift.activeFile())) {
      notes.add(
          "the previous active layer of %s is damaged, and goes to the pool's directory %s"
              .formatted(address(), SetAside.FOLDER));
    }
    LayerRow changed = written;
    if (changed != null) {
      notes.add(
          "the guest has written to %s, which changed it and all snapshots based on it. See how to repair or keep them: varve scrub %s"
              .formatted(
                  context
                      .read(tx -> tx.snapshotOfLayer(changed.id()))
                      .map(row -> "@" + row.name())
                      .orElse("a frozen layer"),
                  address()));
    }
    if (!survey.isRunning() && hasBitmaps(top())) {
      notes.add(
          drift.device().device()
              + " loses its dirty bitmaps, so another tool's next backup must be a full one");
    }
    return notes;
  }

  /// Copies a foreign snapshot, unless an earlier intake has.
  void add(ForeignState state, String name, AddSnapshot operation) throws IOException {
    if (survey.snapshot(disk, state.id()).isPresent()) {
      return;
    }
    VmStorage.Snapshot record = state.record();
    UUID parent =
        layerOf(
            states.subList(0, states.indexOf(state)).reversed().stream()
                .filter(each -> record == null || each.name().equals(record.parent()))
                .findFirst());
    long when = after(parent, state.taken().toEpochMilli());
    SourceImage image = writer.open(state.file(), state.format());
    InternalSnapshot inside = state.inside();
    Chain content = image.view(inside == null ? null : inside.id());
    UUID layer = context.newId();
    context.step(SwitchIntake.NAME, "snapshot");
    writer.stage(
        identity(layer, parent, when).asSnapshot(name, state.id(), when),
        content,
        content.size(),
        ownerFile(),
        inside == null ? aboveAnchor(image) : List.of());
    operation.add(
        disk,
        new AddSnapshot.Added(
            disk.disk().id(), layer, state.id(), name, record == null ? "" : record.description()));
  }

  private @Nullable UUID layerOf(Optional<ForeignState> state) {
    return state
        .flatMap(each -> survey.snapshot(disk, each.id()))
        .map(SnapshotRow::layer)
        .orElse(anchor);
  }

  private long after(@Nullable UUID parent, long time) {
    return parent == null
        ? time
        : Timestamps.next(time, context.read(tx -> Layers.require(tx, parent)).frozenMillis());
  }

  private VarveIdentity identity(UUID layer, @Nullable UUID parent, long when) {
    return VarveIdentity.active(layer, parent, disk.disk().id(), disk.disk().name(), when);
  }

  /// @param finished the snapshots whose records and memory files are no longer needed after this
  ///   switch
  void switchOver(VmSession session, SwitchIntake operation, List<IntakeSurvey.Group> finished)
      throws IOException {
    UUID parent =
        layerOf(
            external(top().internalSnapshots().isEmpty() ? top().base() : null)
                .or(() ->
                    states.stream()
                        .filter(each -> each.record() != null && each.record().current())
                        .findFirst())
                .or(() -> states.reversed().stream().findFirst()));
    long when =
        after(
            parent,
            Timestamps.next(context.now(), Layers.active(context, disk.disk()).createdMillis()));
    UUID next = context.newId();
    SourceImage content = survey.isRunning() ? Objects.requireNonNull(top().base()) : top();
    writer.stage(
        identity(next, parent, when), content.view(null), top().size(), ownerFile(), List.of());
    // The copies may have taken long.
    if (survey.storage.drives().stream().noneMatch(survey.drive(drift)::equals)
        || !survey.recordNames.containsAll(
            survey.storage.snapshots().stream().map(VmStorage.Snapshot::name).toList())) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "another program has changed VM '%s' again".formatted(session.name()),
          "Repeat the command.");
    }
    List<String> records = new ArrayList<>();
    for (IntakeSurvey.Group group : finished.reversed()) {
      VmStorage.Snapshot record = group.first().record();
      if (record != null) {
        records.add(record.name());
        Optional.ofNullable(record.memoryFile())
            .filter(_ -> group.memory())
            .ifPresent(obsolete::add);
      }
    }
    List<Path> formers =
        chain.stream()
            .map(SourceImage::file)
            .filter(file -> !isScratch(file))
            .limit(1)
            .filter(staying::contains)
            .toList();
    operation.run(
        disk,
        session,
        new SwitchIntake.Switched(
            session.name(),
            drift.device().device(),
            drift.device().file(),
            disk.disk().id(),
            disk.disk().activeLayer(),
            next,
            parent,
            survey.isRunning(),
            isDisplaced(),
            keepsOld() ? survey.keptName : null,
            context.newId(),
            when,
            written == null ? null : written.id(),
            items(formers),
            items(obsolete),
            items(records)),
        writer);
  }

  private static List<SwitchIntake.Item> items(Collection<?> values) {
    return values.stream().map(each -> new SwitchIntake.Item(each.toString())).toList();
  }

  @Override
  public void close() throws IOException {
    writer.close();
  }
}
