// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmBackup.Source;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Protects libvirt VMs whose disks stay where they are. Each snapshot of such a VM first pulls its
/// disks into *mirrors*, which are read-only disks in a pool (ADR 62). Every method may be called
/// from any thread and throws [io.varve.engine.VarveException].
public interface Mirrors {
  /// The [io.varve.engine.model.ExcludedDisk#source] of a disk that its VM's [Settings] exclude.
  String EXCLUDED = "excluded";

  /// A disk that gets no mirror, under whichever device name it appears.
  ///
  /// @param device its name when it was excluded
  /// @param source see [Source#description]; null if an earlier release has stored only the device
  record Exclusion(String device, @Nullable String source) {
    /// Two network disks may have the same description, so those need the device too.
    public boolean matches(String otherDevice, String otherSource) {
      return source == null
          ? device.equals(otherDevice)
          : source.equals(otherSource) && (source.startsWith("/") || device.equals(otherDevice));
    }
  }

  /// @param pool of the first mirrors; later ones join the others
  /// @param bitmaps read only the changes, if possible
  /// @param plain encrypted disks may have unencrypted mirrors
  /// @param direct its disks are read straight into repositories. Their mirrors are only records,
  ///   without data (ADR 77)
  record Settings(
      String pool, List<Exclusion> exclude, boolean bitmaps, boolean plain, boolean direct) {

    public Settings(String pool, List<Exclusion> exclude, boolean bitmaps, boolean plain) {
      this(pool, exclude, bitmaps, plain, false);
    }

    /// For a VM that is registered from what its pool or a backup has.
    public static Settings initial(String pool, boolean direct) {
      return new Settings(pool, List.of(), false, false, direct);
    }

    public Settings withPool(String changed) {
      return new Settings(changed, exclude, bitmaps, plain, direct);
    }

    public Settings withExclusions(List<Exclusion> changed) {
      return new Settings(pool, List.copyOf(changed), bitmaps, plain, direct);
    }

    public Settings withoutBitmaps() {
      return new Settings(pool, exclude, false, plain, direct);
    }

    public boolean excludes(String device, String source) {
      return exclude.stream().anyMatch(each -> each.matches(device, source));
    }

    public boolean excludes(Source source) {
      return excludes(source.device(), source.description());
    }

    /// Why a disk that is not excluded gets no mirror, as a predicate; null if it gets one.
    public @Nullable String obstacle(Source source) {
      return source.obstacle() == null && source.encrypted() && !plain
          ? "is encrypted, and %s would not be".formatted(DiskPlacement.of(this).hostCopy())
          : source.obstacle();
    }

    /// Gives each exclusion without a source that of the disk on its device.
    public Settings boundTo(List<Source> sources) {
      List<Exclusion> bound = new ArrayList<>(exclude);
      for (Source source : sources) {
        Collections.replaceAll(
            bound,
            new Exclusion(source.device(), null),
            new Exclusion(source.device(), source.description()));
      }
      return withExclusions(bound);
    }
  }

  /// A libvirt domain.
  ///
  /// @param vm its registered name, or null
  /// @param inPools a virtual pool has one of its disks
  /// @param manager the tool that appears to own it, such as `Vagrant`, or null
  /// @param formerUuids those of the last domains whose history it continues
  record Domain(
      String address,
      String uuid,
      String name,
      @Nullable String vm,
      boolean persistent,
      boolean hasDisks,
      boolean inPools,
      @Nullable String manager,
      List<String> formerUuids) {}

  /// @param mirror its address
  record Disk(
      String device,
      String source,
      VmBackup.Kind kind,
      String mirror,
      long size,
      boolean supportsBitmap) {}

  /// The space for the mirrors that have no snapshot yet.
  ///
  /// @param bytes an estimate, with the data of the disks' backing files
  /// @param unknown the devices that it does not include
  /// @param available the bytes that are free below the pool's limit
  /// @param usable the bytes that are free if that limit is lifted
  record Space(
      long bytes, List<String> unknown, long available, long usable, VmBackup.Scratch scratch) {
    private static final long MIB = 1 << 20;

    /// With the metadata and the checksums of the mirrors.
    public long stored() {
      return bytes + bytes / 1024 + MIB;
    }

    /// With the scratch files, and the margin at which a read stops.
    public long peak() {
      return stored() + scratch.poolBytes() + MIB;
    }
  }

  /// @param space null if all mirrors have a snapshot, and after the settings were stored
  /// @param unsaved what the VM uses and its snapshots lack, apart from the excluded disks
  /// @param blocksStart the VM cannot start while its disks are read
  record Plan(
      String vm,
      List<Disk> disks,
      @Nullable Space space,
      List<String> unsaved,
      boolean blocksStart) {}

  /// Empty unless the VM is registered and has mirrors.
  Optional<Settings> settings(String vm);

  default DiskPlacement placement(String vm) {
    return DiskPlacement.of(settings(vm).orElse(null));
  }

  /// Whether the direct backups of a VM used bitmaps before its adoption; empty if it had none.
  Optional<Boolean> bitmapsBeforeAdoption(String vm);

  /// Which disks of a pool are copies.
  ///
  /// @param disks the number of all of them
  /// @param sources by the address of each mirror of a disk: where the VM has it, or an empty text
  /// @param media the addresses of the mirrors of media
  /// @param direct the addresses of the mirrors that have no data
  record Contents(
      int disks, int replicas, Map<String, String> sources, Set<String> media, Set<String> direct) {
    public static final Contents NONE = new Contents(0, 0, Map.of(), Set.of(), Set.of());

    public boolean isMirror(String disk) {
      return sources.containsKey(disk) || media.contains(disk);
    }
  }

  /// Reads only the pool's metadata.
  Contents contents(String pool);

  /// Stores a text of [io.varve.engine.replica.Replicas.Settings] with the mirrors of a VM.
  void storeHostSettings(String vm, String text);

  /// Empty if there is no such domain.
  Optional<Domain> domain(String address);

  /// The disks and media of a domain; empty if there is no such domain.
  List<Source> sources(String address);

  /// An estimate of the data on these disks of a domain, without those that only QEMU can open.
  long estimateData(String address, List<String> devices);

  /// The addresses of all domains of a hypervisor, by UUID.
  ///
  /// @param address of any domain there, which need not exist
  Map<String, String> domains(String address);

  /// Registers a domain if necessary, stores the settings and creates empty mirrors. Idempotent.
  ///
  /// @param successorOf a VM with mirrors whose domain is gone, and whose history this one
  ///   continues; or null
  Plan enable(String address, @Nullable String successorOf, Settings settings, boolean dryRun);

  /// Removes Varve's bitmaps, checkpoints and job from the domain, and turns bitmaps off.
  void cleanUp(String vm);
}
