// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A domain of [SimulatedLibvirt]. Its guest runs only during [#write], on the files that its
/// definition names.
final class SimulatedDomain implements RunningVm {
  /// The unit of writes. It is smaller than a checksum block, so layers share blocks.
  static final int CELL = 16 << 10;

  volatile String name;
  final String uuid;
  volatile String address;
  final Path variables;
  @Nullable ManagedSave managedSave;

  /// The file of each device.
  final SortedMap<String, Path> files = new ConcurrentSkipListMap<>();

  /// The devices that are marked with `snapshot='no'`.
  volatile Set<String> marked = Set.of();

  /// The setting that an edit changes.
  volatile int memory;

  /// What a plan estimates for each of its mirrors; 0 for the size of the disk.
  volatile long estimatedData;

  /// The deepest chain with which it starts.
  volatile int layerLimit = Integer.MAX_VALUE;

  private final Consumer<SimulatedDomain> undefine;

  SimulatedDomain(
      String name, String uuid, String address, Path folder, Consumer<SimulatedDomain> undefine) {
    this.name = name;
    this.uuid = uuid;
    this.address = address;
    this.variables = folder.resolve(uuid + ".vars");
    this.undefine = undefine;
  }

  /// The values of an element in a definition.
  static List<String> values(String definition, String element) {
    return Pattern.compile("<" + element + ">([^<]*)<")
        .matcher(definition)
        .results()
        .map(match -> match.group(1))
        .toList();
  }

  static VmException neverRuns() {
    return new VmException("a simulated domain does not run", "");
  }

  /// Fills a cell with a value.
  void write(String device, int cell, int value) throws IOException {
    byte[] bytes = new byte[CELL];
    Arrays.fill(bytes, (byte) value);
    try (Chain chain = open(device, ChainOptions.readWrite(OpenGate.anyPlainFile()))) {
      chain.write(GuestOffset.of((long) cell * CELL), ByteBuffer.wrap(bytes));
      chain.flush();
    }
  }

  /// What the guest would find. A cell whose bytes differ has the value -1.
  GuestState read() throws IOException {
    Map<String, List<Integer>> disks = new TreeMap<>();
    for (String device : files.keySet()) {
      List<Integer> cells = new ArrayList<>();
      try (Chain chain = open(device, ChainOptions.readOnly(OpenGate.anyPlainFile()))) {
        byte[] bytes = new byte[CELL];
        for (long at = 0; at < chain.size(); at += CELL) {
          chain.read(GuestOffset.of(at), ByteBuffer.wrap(bytes));
          cells.add(Arrays.equals(bytes, 1, CELL, bytes, 0, CELL - 1) ? bytes[0] & 0xff : -1);
        }
      }
      disks.put(device, cells);
    }
    return new GuestState(uuid, memory, Files.readString(variables), disks);
  }

  Chain open(String device, ChainOptions options) throws IOException {
    return Chain.open(files.get(device), LayerFormat.QCOW2, options);
  }

  @Override
  public String definition() {
    StringBuilder text =
        new StringBuilder(
            "<domain><name>%s</name><uuid>%s</uuid><memory>%d</memory>"
                .formatted(name, uuid, memory));
    files.forEach((device, file) ->
        text.append("<device>%s</device><file>%s</file>".formatted(device, file)));
    return text + "</domain>";
  }

  @Override
  public boolean isEditedSince(String earlier) {
    String file = "<file>[^<]*</file>";
    return !earlier.replaceAll(file, "").equals(definition().replaceAll(file, ""));
  }

  @Override
  public @Nullable ManagedSave managedSave() {
    return managedSave;
  }

  @Override
  public VmState state() {
    return VmState.OFF;
  }

  @Override
  public List<VmDisk> disks() {
    return files.entrySet().stream()
        .map(each -> new VmDisk(each.getKey(), each.getValue(), true))
        .toList();
  }

  @Override
  public List<VmFile> files() {
    return List.of(new VmFile("uefi-vars", variables));
  }

  @Override
  public VmIdentity identity() {
    return new VmIdentity(uuid, name);
  }

  @Override
  public void moved(List<NewLayer> layers) {
    layers.forEach(layer -> files.replace(layer.disk().device(), layer.file()));
  }

  @Override
  public StoredVm stored() {
    return new StoredVm() {
      @Override
      public void copy(VmCopy copy) throws VmException {
        throw new VmException("a simulated domain cannot be cloned", "");
      }

      @Override
      public void rename(String newName) {
        address = address.substring(0, address.length() - name.length()) + newName;
        name = newName;
      }

      @Override
      public void undefine() {
        delete();
      }

      @Override
      public void delete() {
        undefine.accept(SimulatedDomain.this);
      }
    };
  }

  @Override
  public VmStorage storage() {
    return new VmStorage() {
      @Override
      public List<Drive> drives() {
        return disks().stream()
            .map(disk -> new Drive(disk, "qcow2", List.of(), false, false, null))
            .toList();
      }

      @Override
      public List<Snapshot> snapshots() {
        return List.of();
      }

      @Override
      public void forgetSnapshot(String snapshot) throws VmException {
        throw new VmException("there is no snapshot " + snapshot, "");
      }

      @Override
      public Map<Path, String> filesOfOtherVms() {
        return Map.of();
      }

      @Override
      public void startCopy(String device, Path target, boolean shallow) throws VmException {
        throw neverRuns();
      }

      @Override
      public @Nullable Copy copyOf(String device) {
        return null;
      }

      @Override
      public void endCopy(String device, boolean pivot) throws VmException {
        throw neverRuns();
      }
    };
  }

  /// Like libvirt for a domain that is off, it knows only the top of each chain.
  @Override
  public VmDescription describe() throws VmException {
    VmDescription plain = RunningVm.super.describe();
    Map<String, List<Path>> chains = new TreeMap<>();
    files.forEach((device, file) -> chains.put(device, List.of(file)));
    return new VmDescription(
        plain.state(),
        plain.identity(),
        plain.defined(),
        plain.managedSave(),
        plain.disks(),
        plain.served(),
        plain.nonFileDisks(),
        plain.references(),
        plain.storedDevices(),
        plain.countedLayers(),
        chains,
        List.of(),
        List.of(),
        marked);
  }

  @Override
  public VmBackup backup() {
    return new SimulatedBackup(this);
  }

  @Override
  public String program() {
    return "simulated";
  }

  @Override
  public int mostLayers() {
    return layerLimit;
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    throw neverRuns();
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    throw neverRuns();
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    throw neverRuns();
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    throw neverRuns();
  }

  @Override
  public InsideSnapshots inside() throws VmException {
    throw neverRuns();
  }

  @Override
  public void loadMemory(SavedMemory saved) throws VmException {
    throw neverRuns();
  }

  @Override
  public void close() {}
}
