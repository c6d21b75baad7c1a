// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.serve.ServerEndpoint;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// A VM without a guest. It holds QEMU's image locks, and its failures are configurable.
public final class FakeVm implements AutoCloseable {
  /// How an order to switch ends.
  public enum Answer {
    DONE,
    /// Refused, and nothing was done.
    REFUSED,
    /// Carried out, and the answer is lost.
    LOST_AFTER,
    /// Not carried out, and the answer is lost.
    LOST_BEFORE,
    /// A restart that got to the first disk only, and looks done.
    LOST_HALFWAY,
    /// Carried out when nobody waits for the answer any more.
    LATE,
    /// Refused after the first disk had a snapshot inside its image.
    HALF,
    /// It deletes a snapshot from all of its images at once, as a VM of libvirt.
    DELETES_FROM_ALL,
    /// It takes no orders for snapshots inside its images.
    NEVER_INSIDE
  }

  private static final ChainOptions OPTIONS = ChainOptions.readWrite(OpenGate.anyPlainFile());

  private final String name;
  private final Map<String, Chain> disks = new LinkedHashMap<>();

  /// What its stored definition has, while it is off.
  private final Map<String, Path> defined = new LinkedHashMap<>();

  private final List<String> told = new ArrayList<>();

  /// Devices that its guest can only read.
  private final Set<String> readOnly = new HashSet<>();

  /// Devices whose images it has let go of.
  private final Set<String> lent = new HashSet<>();

  /// Layers of an order that is yet to be carried out.
  private final Map<NewLayer, FileStorage> late = new LinkedHashMap<>();

  private final List<VmFile> files = new ArrayList<>();

  /// What came of the last order to load a snapshot, until that is forgotten.
  private boolean loaded;

  /// Its guest waits for the end of a restart.
  private boolean stands;

  /// Paused by a request, which a restart and its recovery do not undo.
  private boolean suspended;

  /// The targets of its block copies, by device.
  final Map<String, Path> copies = new LinkedHashMap<>();

  /// The snapshots that its hypervisor has records of.
  public final List<VmStorage.Snapshot> records = new ArrayList<>();

  /// A revert gives it the disks of its snapshot without being asked to.
  public boolean comparesDefinitions;

  /// Its block copies never get in sync.
  public boolean outrunsCopies;

  /// Runs during a start, before the disks are opened.
  public Runnable whileStarting = () -> {};

  /// The disks that it gets from a server; null if it has none.
  @Nullable FakeExports exports;

  private boolean persistent;
  private boolean countsLayers;
  private Answer answer = Answer.DONE;
  boolean connected;
  private boolean acceptsManyClients;
  private boolean hangs;
  private int calls;

  /// So often it does not name the disks that it has open.
  private int silent;

  /// Starts it on these files; its devices are `vda`, `vdb` and so on.
  public FakeVm(String name, Path... files) throws IOException {
    this.name = name;
    for (Path file : files) {
      disks.put("vd" + (char) ('a' + disks.size()), Chain.open(file, LayerFormat.QCOW2, OPTIONS));
    }
    FakeVmLink.VMS.put(name, this);
  }

  /// Gives it an identity and a stored definition that follows each switch, as under libvirt.
  public FakeVm persistent() {
    persistent = true;
    disks.keySet().forEach(device -> defined.put(device, file(device)));
    return this;
  }

  /// Makes it report merged layers until its next pivot, as libvirt does.
  public void countLayers() {
    countsLayers = true;
  }

  public boolean hasBlockJob() {
    return !copies.isEmpty();
  }

  /// Ends a block copy: the target gets what it lacks, and becomes the device's file.
  void pivot(String device, Path target) throws IOException {
    Chain next = Chain.open(target, LayerFormat.QCOW2, OPTIONS);
    ByteBuffer wanted = ByteBuffer.allocate(4096);
    ByteBuffer found = ByteBuffer.allocate(4096);
    for (long at = 0; at < next.size(); at += wanted.capacity()) {
      disk(device).read(GuestOffset.of(at), wanted.clear());
      next.read(GuestOffset.of(at), found.clear());
      if (!wanted.flip().equals(found.flip())) {
        next.write(GuestOffset.of(at), wanted);
      }
    }
    next.flush();
    disks.put(device, next).close();
    defined.put(device, target);
  }

  public String address() {
    return "fake:" + name;
  }

  /// Gives it another monitor.
  public void alsoAt(String other) {
    FakeVmLink.VMS.put(other, this);
  }

  /// How the next order to switch ends.
  public void answer(Answer next) {
    answer = next;
  }

  /// Pauses its guest, as a restart does before its end.
  public void stand() {
    stands = true;
  }

  /// Is Varve's own server from now on, which has just started: it names its disks when it was
  /// asked so often.
  public ServerEndpoint startAsServer(int asked) {
    FakeVmLink.VMS.remove(name);
    silent = asked;
    return new FakeServer(this);
  }

  /// Whether its monitor hangs from now on.
  public void hang(boolean now) {
    hangs = now;
  }

  /// How often a caller tried to reach it.
  public int calls() {
    return calls;
  }

  /// What it was told besides switching.
  public List<String> told() {
    return List.copyOf(told);
  }

  /// Gives it a file beside its disks.
  public void has(VmFile file) {
    files.add(file);
  }

  /// Lets its guest only read a disk.
  public void readOnly(String device) {
    readOnly.add(device);
  }

  public void write(String device, long at, int value, int length) {
    byte[] bytes = new byte[length];
    java.util.Arrays.fill(bytes, (byte) value);
    try {
      disk(device).write(GuestOffset.of(at), ByteBuffer.wrap(bytes));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public Path file(String device) {
    return Path.of(disk(device).top().name());
  }

  private Chain disk(String device) {
    return java.util.Objects.requireNonNull(disks.get(device));
  }

  /// Shuts it down; its definition stays, as under libvirt.
  public void shutDown() throws IOException {
    for (Map.Entry<String, Chain> disk : disks.entrySet()) {
      defined.put(disk.getKey(), Path.of(disk.getValue().top().name()));
      disk.getValue().close();
    }
    disks.clear();
    stands = false;
    suspended = false;
    if (exports != null) {
      exports.release();
    }
  }

  /// Starts it from its definition, unless it is running.
  public void start() throws VmException {
    if (!runs()) {
      whileStarting.run();
      startDefined(List.of());
      told.add("boot");
    }
  }

  /// False if it is paused or off.
  public boolean isRunning() {
    return runs() && !stands && !suspended;
  }

  /// The byte that the guest reads.
  public int read(String device, long at) {
    ByteBuffer one = ByteBuffer.allocate(1);
    try {
      disks.get(device).read(GuestOffset.of(at), one);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return one.get(0);
  }

  /// Hot-plugs a file.
  public void plug(String device, Path file) throws IOException {
    disks.put(device, Chain.open(file, LayerFormat.QCOW2, OPTIONS));
  }

  void tell(String event) {
    told.add(event);
  }

  private void startDefined(List<NewLayer> layers) throws VmException {
    layers.forEach(layer -> defined.put(layer.disk().device(), layer.file()));
    for (Map.Entry<String, Path> disk : defined.entrySet()) {
      try {
        disks.put(disk.getKey(), Chain.open(disk.getValue(), LayerFormat.QCOW2, OPTIONS));
      } catch (IOException e) {
        throw new VmException("cannot open a layer: " + e.getMessage(), "", e);
      }
    }
    if (exports != null) {
      exports.open();
    }
  }

  public void define(String device, Path file) {
    defined.put(device, file);
  }

  /// The files of its stored definition, by device. The caller may change them.
  public Map<String, Path> definedFiles() {
    return defined;
  }

  /// False once its definition is deleted.
  public boolean isKnown() {
    return FakeVmLink.VMS.containsKey(name);
  }

  public Path definedFile(String device) {
    return java.util.Objects.requireNonNull(defined.get(device));
  }

  List<String> devices() {
    return List.copyOf(disks.keySet());
  }

  boolean runs() {
    return !disks.isEmpty() || (exports != null && exports.isOpen());
  }

  boolean hasLoaded() {
    return loaded;
  }

  void hasLoaded(boolean now) {
    loaded = now;
  }

  void lend(String device) throws VmException {
    try {
      disk(device).close();
    } catch (IOException e) {
      throw new VmException(e.toString(), "", e);
    }
    disks.remove(device);
    lent.add(device);
  }

  void giveBack(String device, Path file) throws VmException {
    if (lent.remove(device)) {
      try {
        disks.put(device, Chain.open(file, LayerFormat.QCOW2, OPTIONS));
      } catch (IOException e) {
        throw new VmException(e.toString(), "", e);
      }
      if (lent.isEmpty()) {
        told.add("start anew");
      }
    }
  }

  /// The power goes: what was not flushed may be lost, the locks are gone.
  @Override
  public void close() throws IOException {
    FakeVmLink.VMS.values().removeIf(vm -> vm == this);
    for (Chain disk : disks.values()) {
      disk.close();
    }
  }

  /// Accepts several connections at once, like libvirt. A QMP monitor accepts only one.
  public void acceptManyClients() {
    acceptsManyClients = true;
  }

  RunningVm connect() throws VmException {
    calls++;
    if (hangs) {
      throw new VmException("its monitor does not answer", "Make its monitor free.");
    }
    if (connected && !acceptsManyClients) {
      throw new VmException("another program is on its monitor", "");
    }
    connected = true;
    return new Connection();
  }

  private static FileStorage opened(NewLayer layer) throws VmException {
    try {
      return FileStorage.open(layer.file(), FileAccess.READ_ONLY, LockMode.FORCE_SHARE);
    } catch (IOException e) {
      throw new VmException("cannot open a layer: " + e.getMessage(), "", e);
    }
  }

  private static void close(FileStorage file) {
    try {
      file.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void switchAll(List<NewLayer> layers) throws VmException {
    try {
      for (NewLayer layer : layers) {
        disk(layer.disk().device()).addOverlay(layer.file());
        if (persistent) {
          defined.put(layer.disk().device(), layer.file());
        }
      }
    } catch (IOException e) {
      throw new VmException("cannot open a layer: " + e.getMessage(), "", e);
    }
  }

  private final class Stored implements StoredVm {
    @Override
    public void copy(VmCopy copy) throws VmException {
      if (FakeVmLink.VMS.containsKey(copy.name())) {
        throw new VmException("there is a VM " + copy.name(), "");
      }
      try {
        FakeVm made = new FakeVm(copy.name());
        copy.disks().forEach(made::define);
        if (copy.seed() != null) {
          made.define("vdz", copy.seed().file());
        }
        copy.files().forEach(made::has);
      } catch (IOException e) {
        throw new VmException(e.toString(), "", e);
      }
    }

    @Override
    public void delete() {
      FakeVmLink.VMS.remove(name);
    }

    @Override
    public void undefine() {
      delete();
    }
  }

  private final class Connection implements RunningVm {
    private boolean open = true;

    @Override
    public VmState state() {
      return !runs() ? VmState.OFF : stands || suspended ? VmState.PAUSED : VmState.RUNNING;
    }

    @Override
    public List<ServedDisk> served() {
      return exports == null ? List.of() : exports.served();
    }

    @Override
    public List<DiskReference> references() throws VmException {
      if (!runs()) {
        return RunningVm.super.references();
      }
      return defined.entrySet().stream()
          .map(
              disk -> new VmDisk(disk.getKey(), disk.getValue(), !readOnly.contains(disk.getKey())))
          .map(disk -> new DiskReference(disk, false, List.of()))
          .toList();
    }

    @Override
    public VmDescription.StoredDevices storedDevices() {
      return new VmDescription.StoredDevices(served(), List.of());
    }

    @Override
    public void powerOff() throws VmException {
      told.add("power off");
      try {
        shutDown();
      } catch (IOException e) {
        throw new VmException(e.toString(), "", e);
      }
    }

    @Override
    public int countedLayers(VmDisk disk) {
      return countsLayers && runs() ? disk(disk.device()).depth() : 0;
    }

    @Override
    public void pause() {
      stands = true;
    }

    @Override
    public void suspend() {
      suspended = true;
    }

    @Override
    public void resume() {
      suspended = false;
      stands = false;
    }

    @Override
    public List<VmDisk> disks() {
      if (silent > 0) {
        silent--;
        return List.of();
      }
      if (disks.isEmpty()) {
        return defined.entrySet().stream()
            .map(disk -> seen(disk.getKey(), disk.getValue()))
            .toList();
      }
      return disks.keySet().stream().map(device -> seen(device, file(device))).toList();
    }

    private VmDisk seen(String device, Path file) {
      return new VmDisk(device, file, !readOnly.contains(device));
    }

    @Override
    public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
      switch (answer) {
        case REFUSED -> throw new VmException("refused on purpose", "");
        case LATE -> {
          for (NewLayer layer : layers) {
            late.put(layer, opened(layer));
          }
          throw new NoAnswerException("late on purpose", null);
        }
        case LOST_BEFORE -> throw new NoAnswerException("lost on purpose, not done", null);
        default -> switchAll(layers);
      }
      if (order.whilePaused() != null) {
        order.whilePaused().run();
      }
      if (answer == Answer.LOST_AFTER) {
        throw new NoAnswerException("lost on purpose, done", null);
      }
      return new SwitchOutcome(order.quiesce() ? 1 : 0, save(order.memory()), Duration.ZERO);
    }

    private boolean save(@Nullable Path memory) throws VmException {
      try {
        if (memory != null) {
          Files.writeString(memory, "memory of " + name);
        }
        return memory != null;
      } catch (IOException e) {
        throw new VmException("cannot save the memory: " + e.getMessage(), "", e);
      }
    }

    @Override
    public List<VmFile> files() {
      return files;
    }

    @Override
    public void loadMemory(SavedMemory memory) throws VmException {
      if (persistent && !runs()) {
        startDefined(List.of());
      }
      try {
        told.add("go on from '" + Files.readString(memory.file()) + "' as " + memory.definition());
      } catch (IOException e) {
        throw new VmException("cannot read the memory: " + e.getMessage(), "", e);
      }
    }

    @Override
    public void loadMemoryPaused(SavedMemory memory) throws VmException {
      loadMemory(memory);
      suspended = true;
    }

    @Override
    public void restartOn(List<NewLayer> layers) throws VmException {
      told.add("restart on " + layers.size());
      if (disks.isEmpty()) {
        startDefined(layers);
        return;
      }
      for (NewLayer layer : answer == Answer.LOST_HALFWAY ? layers.subList(0, 1) : layers) {
        try {
          disk(layer.disk().device()).close();
          disks.put(layer.disk().device(), Chain.open(layer.file(), LayerFormat.QCOW2, OPTIONS));
        } catch (IOException e) {
          throw new VmException("cannot open a layer: " + e.getMessage(), "", e);
        }
      }
      stands = false;
    }

    @Override
    public void standOn(List<NewLayer> layers) throws VmException {
      restartOn(layers);
      stands = true;
    }

    @Override
    public boolean lookAgain(VmDisk disk, @Nullable String base) {
      told.add("look again at " + disk.device() + " on " + base);
      return true;
    }

    @Override
    public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
      if (!late.isEmpty() && !unused.isEmpty()) {
        List<NewLayer> layers = List.copyOf(late.keySet());
        late.values().forEach(FakeVm::close);
        late.clear();
        switchAll(layers);
        throw new VmException("the layers are in use", "");
      }
      stands = false;
      told.add("let go of " + unused.size() + (thaw ? ", thaw" : ""));
    }

    @Override
    public InsideSnapshots inside() throws VmException {
      if (answer == Answer.NEVER_INSIDE) {
        throw new VmException("its images are its own", "");
      }
      return new FakeInside(FakeVm.this, device -> (Qcow2Layer) disk(device).top(), answer);
    }

    @Override
    public @Nullable StoredVm stored() {
      return defined.isEmpty() && !persistent ? null : new Stored();
    }

    @Override
    public void moved(List<NewLayer> layers) {
      if (!defined.isEmpty()) {
        layers.forEach(layer -> defined.put(layer.disk().device(), layer.file()));
      }
    }

    @Override
    public @Nullable VmIdentity identity() {
      return persistent ? new VmIdentity(name, name) : null;
    }

    @Override
    public VmStorage storage() {
      return new FakeStorage(FakeVm.this, this);
    }

    @Override
    public String program() {
      return "fake";
    }

    @Override
    public String definition() {
      return name;
    }

    @Override
    public void close() {
      if (open) {
        open = false;
        connected = false;
      }
    }
  }
}
