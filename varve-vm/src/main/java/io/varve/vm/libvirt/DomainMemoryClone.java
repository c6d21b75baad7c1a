// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.MemoryClone;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Implements [MemoryClone] with [CloneRestore] and [CloneConnection].
record DomainMemoryClone(DomainFactory factory) implements MemoryClone {

  /// Their state is outside the guest's memory and disks.
  private static final Set<String> STATEFUL = Set.of("tpm", "hostdev", "filesystem");

  @Override
  public void requirePossible(String definition, @Nullable Path memory, boolean offline)
      throws VmException {
    Definition live;
    try {
      live = Definition.parse(definition);
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
    if (!offline && !DomainInterfaces.of(live).isEmpty() && !live.hasAgentChannel()) {
      throw new VmException(
          "'%s' has no channel for a guest agent, so a resumed clone would keep its identity"
              .formatted(AllowList.printable(live.name())),
          "Give it that channel and qemu-guest-agent, and take a new snapshot. Or clone it with"
              + " --network none.");
    }
    if (Xml.child(live.root(), "commandline").isPresent()) {
      throw refusal(live, "qemu:commandline");
    }
    DeviceCopy copy = new DeviceCopy(new CloneEdits(live.root(), "clone"));
    for (Element devices : Xml.children(live.root(), "devices")) {
      for (Element device : Xml.children(devices)) {
        copy.edit(device);
        if (STATEFUL.contains(device.getLocalName()) || device.getParentNode() == null) {
          throw refusal(live, device.getTagName());
        }
      }
    }
    if (memory != null) {
      header(memory);
    }
  }

  private static VmException refusal(Definition live, String element) {
    String what =
        switch (element) {
          case "tpm" -> "a TPM";
          case "hostdev" -> "a host device";
          case "filesystem" -> "a shared folder";
          default -> "a <" + element + "> element";
        };
    return new VmException(
        AllowList.printable(
            "'%s' has %s, which a clone cannot resume".formatted(live.name(), what)),
        "Omit --resume, and the clone boots.");
  }

  /// The header of an image that an [ImagePipe] can deliver.
  static SavedImage.Header header(Path image) throws VmException {
    SavedImage.Header header;
    try {
      header = SavedImage.Header.read(image);
    } catch (IOException e) {
      throw new VmException(
          "cannot read %s: %s".formatted(image, e), "Run Varve as root, or omit --resume.", e);
    }
    if (header.isSparse()) {
      throw new VmException(
          "the memory was saved in libvirt's sparse format, which a clone cannot resume",
          "Change snapshot_image_format in qemu.conf, and take a new snapshot.");
    }
    return header;
  }

  @Override
  public List<String> check(SavedMemory memory) throws VmException {
    return factory.withDomain(
        "resume",
        domain -> {
          Definition stored = new StoredDefinition(domain).read();
          requirePossible(
              memory.definition(), memory.file(), DomainInterfaces.of(stored).isEmpty());
          new WithheldDecision(domain).requireProtections();
          new StartCheck(domain, stored).require("");
          return new CloneRestore(domain, memory).check();
        });
  }

  @Override
  public void disconnect() throws VmException {
    factory.onDomain("disconnect", domain -> new DomainInterfaces(domain).disconnect());
  }

  @Override
  public void load(SavedMemory memory, boolean paused) throws VmException {
    factory.onDomain("resume", domain -> new CloneRestore(domain, memory).run(paused));
  }

  @Override
  public Optional<String> connect(SavedMemory memory, String hostName, InstantSource clock)
      throws VmException {
    return factory.withDomain(
        "connect",
        domain ->
            new CloneConnection(domain, Definition.parse(memory.definition()))
                .run(hostName, clock));
  }
}
