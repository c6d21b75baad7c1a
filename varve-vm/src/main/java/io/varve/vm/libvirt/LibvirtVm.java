// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StartHazard;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// A domain of libvirt, for one operation.
final class LibvirtVm implements RunningVm {
  private final Domain domain;
  private final Daemon daemon;
  private final IdleConnections idle;
  private boolean closed;

  LibvirtVm(Domain domain, Daemon daemon, IdleConnections idle) {
    this.idle = idle;
    this.domain = domain;
    this.daemon = daemon;
  }

  /// After [#close], the connection may belong to another thread.
  private void requireOpen() {
    if (closed) {
      throw new IllegalStateException("the connection is closed");
    }
  }

  private <T> T answer(Daemon.Call<T> question) throws VmException {
    requireOpen();
    return refused(() -> daemon.answer(() -> refused(question)));
  }

  /// For orders that move the memory of a guest.
  private <T> T answerAtLength(Daemon.Call<T> order) throws VmException {
    requireOpen();
    return refused(() -> daemon.answer(() -> refused(order), Daemon.Patience.WITHOUT_END));
  }

  /// With the answer to why it was refused, which is asked for by the same thread.
  private <T> T refused(Daemon.Call<T> question) throws VmException {
    try {
      return question.run();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public VmState state() throws VmException {
    return answer(domain::state);
  }

  @Override
  public VmDescription describe() throws VmException {
    return answer(new DomainDevices(domain)::describe);
  }

  @Override
  public Survey survey() throws VmException {
    return answer(new DomainDevices(domain)::survey);
  }

  @Override
  public List<VmDisk> disks() throws VmException {
    return DomainDevices.files(answer(domain::ofGuest));
  }

  @Override
  public List<NonFileDisk> nonFileDisks() throws VmException {
    return answer(domain::ofGuest).nonFileDisks();
  }

  @Override
  public List<DiskReference> references() throws VmException {
    return answer(new DomainDevices(domain)::references);
  }

  @Override
  public VmDescription.StoredDevices storedDevices() throws VmException {
    return describe().storedDevices();
  }

  @Override
  public @Nullable ManagedSave managedSave() throws VmException {
    return answer(new SavedDefinition(domain)::read)
        .map(new DomainDevices(domain)::managedSave)
        .orElse(null);
  }

  @Override
  public @Nullable StartHazard autostart() throws VmException {
    DomainAddress address = new DomainAddress(daemon.uri(), domain.name());
    return answer(domain.calls()::autostart)
        ? new StartHazard(
            "libvirt's autostart is enabled", "Disable it: " + address.virsh("autostart --disable"))
        : null;
  }

  @Override
  public @Nullable StartHazard missingHook() throws VmException {
    return answer(() -> InstalledHook.check(domain.connection())).orElse(null);
  }

  /// The hook removes the backing files from a save.
  @Override
  public boolean namesMovedFile(VmDisk disk) throws VmException {
    return answer(domain::now).disk(disk.device()).stream()
            .flatMap(each -> each.chain().stream())
            .anyMatch(Files::notExists)
        && !InstalledHook.exists(daemon.uri());
  }

  @Override
  public VmIdentity identity() throws VmException {
    return new VmIdentity(refused(domain.calls()::uuid), domain.name());
  }

  /// `QEMU_DOMAIN_STORAGE_SOURCE_CHAIN_MAX_DEPTH` in libvirt.
  @Override
  public int mostLayers() {
    return 200;
  }

  /// libvirt 10.8 to 11.10 cannot parse QEMU's description of a deeper chain, which it reads when
  /// it starts a VM and when its daemon reconnects to one. The fix in 12.0 may have been
  /// backported.
  @Override
  public int safeLayers() throws VmException {
    long version = answer(domain.connection()::libraryVersion);
    return version >= 10_008_000 && version < 12_000_000 ? 25 : mostLayers();
  }

  @Override
  public int countedLayers(VmDisk disk) throws VmException {
    return answer(domain::now).disk(disk.device()).map(each -> each.chain().size()).orElse(0);
  }

  @Override
  public boolean switchesForMerges() {
    return true;
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    if (order.quiesce() && order.memory() == null && order.freezeTimeout() != null) {
      DomainFreeze freeze = new DomainFreeze(daemon.uri(), domain.name());
      TimedFreezeSwitch timed = new TimedFreezeSwitch(domain, freeze, order.freezeTimeout());
      return answerAtLength(() -> timed.run(layers));
    }
    Daemon.Call<SwitchOutcome> change = () -> new Switch(domain, layers, order).run();
    return order.memory() == null ? answer(change) : answerAtLength(change);
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    answer(() -> {
      new Restart(domain, layers).run();
      return true;
    });
  }

  @Override
  public void checkRestart(List<VmDisk> disks) throws VmException {
    answer(() -> {
      Restart.requireDefined(domain);
      return true;
    });
  }

  @Override
  public void grow(VmDisk disk, long size) throws VmException {
    // For a raw disk, QEMU would change the length of the file.
    if (answer(domain::now)
        .disk(disk.device())
        .filter(own -> own.driver().getAttribute("type").equals("qcow2"))
        .isEmpty()) {
      throw new VmException(
          "'%s' has not opened disk %s as a qcow2 image".formatted(domain.name(), disk.device()),
          "Start the VM with <driver type='qcow2'/> for that disk.");
    }
    order(() -> domain.calls().blockResize(disk.device(), size));
  }

  /// libvirt queues this query behind a resize of the same domain.
  @Override
  public void awaitGrowth(VmDisk disk) throws VmException {
    order(() -> domain.calls().blockJob(disk.device()));
  }

  /// A restart starts a new QEMU.
  @Override
  public boolean rereadsSize(VmDisk disk) {
    return true;
  }

  @Override
  public boolean hasGenerationId() throws VmException {
    return answer(domain::now).hasGenerationId();
  }

  @Override
  public GuestMigration migration() {
    return new DomainMigration(domain, this::answer, this::answerAtLength);
  }

  @Override
  public InsideSnapshots inside() {
    return new DomainSnapshots(domain, this::answerAtLength);
  }

  /// The nodes of the chain are libvirt's: it reopens them only at the pivot of a block copy.
  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) {
    return false;
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    answer(() -> {
      new Settling(domain).run(unused, thaw);
      return true;
    });
  }

  @Override
  public List<ServedDisk> served() throws VmException {
    return DomainDevices.served(answer(domain::ofGuest));
  }

  @Override
  public boolean waitsForServer() throws VmException {
    return answer(domain::now).disks().stream()
        .allMatch(disk -> disk.served().isEmpty() || disk.reconnects());
  }

  @Override
  public boolean sharesMemory() throws VmException {
    return new SharedMemory(answer(domain::now).root()).isEnabled();
  }

  @Override
  public boolean isPausedByServer() throws VmException {
    return answer(domain::isPausedByServer);
  }

  @Override
  public void pause() throws VmException {
    order(domain.calls()::suspend);
  }

  @Override
  public void reset() throws VmException {
    order(domain.calls()::reset);
  }

  @Override
  public void requestShutdown() throws VmException {
    order(domain.calls()::shutdown);
  }

  @Override
  public void powerOff() throws VmException {
    order(domain.calls()::destroy);
  }

  @Override
  public void resume() throws VmException {
    order(domain.calls()::resume);
  }

  @Override
  public boolean hasAgent() throws VmException {
    return answer(domain::now).hasConnectedAgent();
  }

  @Override
  public boolean isWindows() throws VmException {
    return answer(domain::now).namesWindows()
        || new DomainFreeze(daemon.uri(), domain.name()).isWindows();
  }

  @Override
  public Freeze freeze() throws VmException {
    Switch.requireRunning(domain, state());
    DomainFreeze freeze = new DomainFreeze(daemon.uri(), domain.name());
    freeze.requireThawed();
    return freeze;
  }

  @Override
  public boolean thaw() throws VmException {
    VmState state = state();
    return state == VmState.OFF
        || (state == VmState.RUNNING && new DomainFreeze(daemon.uri(), domain.name()).end());
  }

  @Override
  public void setClock(InstantSource time) throws VmException {
    Daemon.Call<Boolean> set =
        () -> {
          new GuestClock(domain).setTo(time);
          return true;
        };
    try {
      refused(() -> daemon.answer(set, GuestClock.LONGEST));
    } catch (NoAnswerException e) {
      throw new VmException("its guest agent does not answer", "", e);
    }
  }

  private interface Order {
    void run() throws LibvirtException;
  }

  private void order(Order order) throws VmException {
    answer(() -> {
      order.run();
      return true;
    });
  }

  @Override
  public String plug(GivenDisk disk) throws VmException {
    return answer(() -> new Plug(domain, disk).in());
  }

  @Override
  public @Nullable String unplug(GivenDisk disk) throws VmException {
    return answer(() -> Optional.ofNullable(new Plug(domain, disk).out())).orElse(null);
  }

  @Override
  public @Nullable StoredVm stored() throws VmException {
    return answer(domain.calls()::persistent) ? new Stored() : null;
  }

  /// Each of its orders is answered within the time limit of all.
  private final class Stored implements StoredVm {
    private final StoredDomain stored = new StoredDomain(domain, daemon.uri());

    @Override
    public boolean isStoppedOnRequest() throws VmException {
      return answer(stored::isStoppedOnRequest);
    }

    @Override
    public List<VmCloneChange> previewCopy(VmCopy copy) throws VmException {
      return answer(() -> stored.previewCopy(copy));
    }

    @Override
    public Set<String> writableDisks(String definition) throws VmException {
      return stored.writableDisks(definition);
    }

    @Override
    public void copy(VmCopy copy) throws VmException {
      answer(() -> {
        stored.copy(copy);
        return true;
      });
    }

    @Override
    public void delete() throws VmException {
      answer(() -> {
        stored.delete();
        return true;
      });
    }

    @Override
    public void undefine() throws VmException {
      answer(() -> {
        stored.undefine();
        return true;
      });
    }

    @Override
    public void rename(String name) throws VmException {
      answer(() -> {
        new DomainRename(domain, name).run();
        return true;
      });
    }

    @Override
    public void requireOwnState(FirmwareStore.Kind kind) throws VmException {
      answer(() -> {
        stored.requireOwnState(kind);
        return true;
      });
    }

    @Override
    public String definition() throws VmException {
      return answer(stored::definition);
    }

    @Override
    public void requireAccess(GivenDisk disk) throws VmException {
      answer(() -> {
        stored.requireAccess(disk);
        return true;
      });
    }

    @Override
    public @Nullable String groupFor(int owner) throws VmException {
      return answer(() -> Optional.ofNullable(stored.groupFor(owner))).orElse(null);
    }

    @Override
    public boolean isSavedToFile() throws VmException {
      return answer(domain::isSavedToFile);
    }

    @Override
    public String managerVersion() throws VmException {
      return "libvirt " + LibvirtVersion.dotted(answer(domain.connection()::libraryVersion));
    }

    @Override
    public boolean startsWithLayers(int layers) throws VmException {
      return answer(() -> new DepthTrial(domain).starts(layers));
    }

    @Override
    public void renewGenerationId() throws VmException {
      order(new StoredDefinition(domain)::renewGenerationId);
    }

    @Override
    public void useServer(Path nbdSocket) throws VmException {
      answer(() -> {
        stored.useServer(nbdSocket);
        return true;
      });
    }

    @Override
    public List<String> losses(GivenDisk disk) throws VmException {
      return answer(() -> stored.losses(disk));
    }

    @Override
    public String take(GivenDisk disk) throws VmException {
      return answer(() -> stored.take(disk));
    }

    @Override
    public @Nullable String remove(GivenDisk disk) throws VmException {
      return answer(() -> Optional.ofNullable(stored.remove(disk))).orElse(null);
    }

    @Override
    public @Nullable String giveBack(GivenDisk disk) throws VmException {
      return answer(() -> Optional.ofNullable(stored.giveBack(disk))).orElse(null);
    }
  }

  @Override
  public void moved(List<NewLayer> layers) throws VmException {
    answer(() -> {
      Definition before = domain.ofGuest();
      new SavedDefinition(domain).follow(layers);
      new StoredDefinition(domain).follow(layers, before);
      return true;
    });
  }

  @Override
  public VmBackup backup() {
    return new DomainBackup(domain, this::answer, this);
  }

  @Override
  public VmStorage storage() {
    return new DomainStorage(domain, this::answer);
  }

  @Override
  public String program() throws VmException {
    return "QEMU " + LibvirtVersion.dotted(answer(domain.connection()::version));
  }

  @Override
  public String definition() throws VmException {
    return answer(() -> DisplayPasswords.dump(domain, LibvirtDomain.XML_MIGRATABLE));
  }

  @Override
  public String bootDefinition() throws VmException {
    return answer(() -> BootDefinition.of(domain));
  }

  @Override
  public boolean isEditedSince(String earlier) throws VmException {
    return answer(() -> !BootDefinition.isSame(earlier, BootDefinition.of(domain)));
  }

  @Override
  public List<VmFile> files() throws VmException {
    return DefinedFiles.in(firmware());
  }

  @Override
  public List<FirmwareStore> firmware() throws VmException {
    return answer(() -> domain.firmware(domain.ofGuest().root()));
  }

  @Override
  public boolean hasRun() throws VmException {
    return answer(domain::hasRun);
  }

  @Override
  public void loadMemory(SavedMemory memory) throws VmException {
    load(memory, false);
  }

  @Override
  public void loadMemoryPaused(SavedMemory memory) throws VmException {
    load(memory, true);
  }

  private void load(SavedMemory memory, boolean paused) throws VmException {
    answerAtLength(() -> {
      new MemoryStart(domain, memory).run(paused);
      return true;
    });
  }

  @Override
  public void close() {
    // If the daemon was given up, another thread is still in a call on this connection.
    if (!closed && !daemon.isLost()) {
      closed = true;
      domain.calls().close();
      idle.add(daemon.uri(), domain.connection());
    }
  }
}
