// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.guard.StrandedFiles;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.Handover;
import io.varve.engine.model.Consistency;
import io.varve.engine.policy.Verb;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.view.VmIntakes.Mode;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// One intake of a VM, under the locks of its disks. Each phase leaves a VM that works, and is
/// skipped if it is done:
///
/// 1. [FrozenRewrite] rebuilds changed frozen layers.
/// 2. Each foreign snapshot is copied to a new layer, and gets its VM state.
/// 3. [SwitchIntake] moves each device to a new active layer. A snapshot's last device deletes
///    libvirt's records.
final class VmIntake implements Closeable {
  private final Context context;
  private final Journal journal;
  private final VmConnector connector;
  private final VmSession session;
  private final List<DiskIntake> disks = new ArrayList<>();

  VmIntake(Context context, Journal journal, VmConnector connector, VmSession session) {
    this.context = context;
    this.journal = journal;
    this.connector = connector;
    this.session = session;
  }

  VmIntakes.Result run(Mode mode) throws IOException {
    IntakeSurvey survey = survey();
    new StrandedFiles(context)
        .requireNone(session, connector.catalog().require(session.name()), survey.vm.disks());
    if (survey.drifts.isEmpty()
        || (mode == Mode.AUTOMATIC
            && !(survey.isOnlyRecorded()
                && survey.losses().isEmpty()
                && survey.user().isEmpty()))) {
      return VmIntakesImpl.NOTHING;
    }
    requirePossible(survey, mode);
    List<String> changes = survey.drifts.stream().map(Drift::problem).toList();
    List<String> notes = new ArrayList<>(survey.notes);
    if (!FileUsers.seesAllProcesses()) {
      notes.add(
          "not all processes could be inspected; if one was copying the VM's files, repeat that"
              + " copy");
    }
    for (Drift drift : survey.drifts) {
      notes.addAll(new FrozenRewrite(context, drift.disk()).run(mode == Mode.DRY_RUN));
    }
    survey = open();
    List<VmIntakes.Snapshot> snapshots = new ArrayList<>(survey.snapshots());
    List<String> kept =
        disks.stream().filter(DiskIntake::keepsOld).map(DiskIntake::address).toList();
    if (!kept.isEmpty()) {
      snapshots.add(
          new VmIntakes.Snapshot(
              "", survey.keptName, Instant.ofEpochMilli(context.now()), false, kept));
    }
    for (DiskIntake disk : disks) {
      notes.addAll(disk.notes());
    }
    if (!survey.recordedSnapshots().isEmpty() && !session.vm().files().isEmpty()) {
      notes.add("the snapshots get the VM's present UEFI variables and TPM state");
    }
    if (mode != Mode.DRY_RUN) {
      for (DiskIntake disk : disks) {
        if (disk.needsScratch()) {
          disk.addScratch(session);
        }
      }
      copyAndSwitch(open());
    }
    return new VmIntakes.Result(changes, snapshots, survey.losses(), notes);
  }

  private IntakeSurvey survey() throws IOException {
    VmDescription vm = session.vm().describe();
    return new IntakeSurvey(
        context,
        vm,
        Handover.storageOf(session),
        IntakeSurvey.drifts(context, connector.catalog().require(session.name()), vm));
  }

  private IntakeSurvey open() throws IOException {
    close();
    IntakeSurvey survey = survey();
    for (Drift drift : survey.drifts) {
      disks.add(new DiskIntake(context, survey, drift));
      disks.getLast().open(session);
    }
    return survey;
  }

  private void requirePossible(IntakeSurvey survey, Mode mode) throws IOException {
    String vm = session.name();
    ManagedSave saved = survey.vm.managedSave();
    if (saved != null) {
      throw Machine.savedRefusal(vm, saved, "its present files");
    }
    NextStartGuard.requireNotSavedToFile(session);
    for (Drift drift : survey.drifts) {
      if (drift.kind() == Drift.Kind.UNLINKED) {
        throw drift.refusal(vm);
      }
      Policy.require(context, drift.disk().poolDir(), Verb.STORAGE_SNAPSHOT);
      FreeSpaceGuard.requireForLayer(context, drift.disk().poolDir());
    }
    requireIdle(survey);
    if (mode == Mode.LOSSLESS && !survey.losses().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "Varve cannot take in " + String.join(", ", survey.losses()),
          "To take in the rest: varve vm take-in %s --allow-loss".formatted(vm));
    }
  }

  private void requireIdle(IntakeSurvey survey) throws IOException {
    Optional<String> user = survey.user();
    if (user.isPresent()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "another program is working on VM '%s': %s".formatted(session.name(), user.get()),
          "Wait until it has finished.");
    }
  }

  private void copyAndSwitch(IntakeSurvey survey) throws IOException {
    for (IntakeSurvey.Group group : survey.groups) {
      for (ForeignState state : group.states()) {
        diskOf(state).add(state, group.name(), new AddSnapshot(context, journal));
      }
      VmStorage.Snapshot record = group.first().record();
      SavedVmState own = group.own();
      if (new VmStates(context).of(group.members().getFirst().snapshot()).isPresent()) {
        continue;
      }
      if (record != null) {
        Consistency level = record.off() ? Consistency.OFF : Consistency.CRASH;
        List<VmFile> files = session.vm().files();
        saveState(survey, group, new Contents(level, record.definition(), null, files, files));
      } else if (own != null) {
        Consistency level = own.record().reached();
        saveState(
            survey,
            group,
            new Contents(
                level == null || level == Consistency.MEMORY ? Consistency.CRASH : level,
                own.definition(),
                own.bootDefinition(),
                own.record().files(),
                own.files()));
      } else if (survey.isOnAllDisks(group)) {
        saveState(survey, group, new Contents(Consistency.CRASH, null, null, List.of(), List.of()));
      }
    }
    for (DiskIntake disk : disks) {
      List<IntakeSurvey.Group> finished =
          survey.groups.stream().filter(group -> disk.has(group.states().getLast())).toList();
      disk.switchOver(session, new SwitchIntake(context, journal, connector), finished);
    }
  }

  private DiskIntake diskOf(ForeignState state) {
    return disks.stream().filter(disk -> disk.has(state)).findFirst().orElseThrow();
  }

  /// The VM state of a snapshot, apart from its memory.
  ///
  /// @param level its consistency if it has no memory
  /// @param files where the VM has its UEFI variables and TPM state
  /// @param sources the files from which those are copied
  private record Contents(
      Consistency level,
      @Nullable String definition,
      @Nullable String bootDefinition,
      List<VmFile> files,
      List<VmFile> sources) {}

  private void saveState(IntakeSurvey survey, IntakeSurvey.Group group, Contents contents)
      throws IOException {
    context.step(SwitchIntake.NAME, "state");
    ResolvedDisk first = survey.disk(group.members().getFirst());
    Consistency level = group.memory() ? Consistency.MEMORY : contents.level;
    long taken =
        survey.snapshot(first, group.members().getFirst().snapshot()).orElseThrow().createdMillis();
    StateRecord state =
        new StateRecord(
            context.newId(),
            session.name(),
            group.name(),
            taken,
            level,
            level,
            // With a program but no definition, it would be the record of a single disk.
            contents.definition == null ? null : session.vm().program(),
            group.members(),
            contents.files,
            connector.catalog().id(session.name()).orElse(null));
    StateFolder folder =
        StateFolder.of(context, first.poolDir())
            .stagedIn(Fence.of(first.poolDir(), first.disk().family()));
    folder.begin(state, contents.definition, diskOf(group.first()).ownerFile());
    if (contents.bootDefinition != null && !contents.bootDefinition.equals(contents.definition)) {
      folder.addBootDefinition(state.id(), contents.bootDefinition);
    }
    for (VmFile file : contents.sources) {
      folder.add(state.id(), file);
    }
    if (group.memory()) {
      folder.addMemory(
          state.id(),
          memory(
              survey,
              group,
              Objects.requireNonNull(contents.definition),
              FreeSpaceGuard.in(context, first.poolDir().folder())));
      for (StateRecord.Member member : group.members()) {
        ResolvedDisk disk = survey.disk(member);
        new OutsideChanges(context, disk.poolDir())
            .watch(survey.snapshot(disk, member.snapshot()).orElseThrow().layer());
      }
    }
    folder.seal(state);
    folder.complete(state.id());
  }

  private StateFolder.Content memory(
      IntakeSurvey survey, IntakeSurvey.Group group, String definition, FreeSpaceGuard space)
      throws IOException {
    String what = "the memory of '%s'".formatted(group.first().name());
    context.config().progress().progress("copy " + what, 0, 0);
    for (ForeignState state : group.states()) {
      InternalSnapshot inside = state.inside();
      if (inside != null && inside.vmStateSize() > 0) {
        space.require(what, inside.vmStateSize());
        Qcow2Layer image =
            Objects.requireNonNull(diskOf(state).writer.open(state.file(), state.format()).qcow2());
        return out -> {
          out.write(survey.storage.memoryHeader(definition));
          image.snapshots().copyVmState(inside, out);
        };
      }
    }
    Path file = Objects.requireNonNull(Objects.requireNonNull(group.first().record()).memoryFile());
    space.require(what, Files.size(file));
    return out -> {
      try (InputStream in = Files.newInputStream(file)) {
        in.transferTo(out);
      }
    };
  }

  @Override
  public void close() throws IOException {
    for (DiskIntake disk : disks) {
      disk.close();
    }
    disks.clear();
  }
}
