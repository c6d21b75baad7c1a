// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import io.varve.vm.SaveWatchdog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.w3c.dom.Element;

/// Restores a clone from its original's memory, disconnected.
///
/// libvirt compares the definition in the image with the one that it starts, so the image's header
/// gets the clone's name and UUID. In both, the network cards are placeholders that lead nowhere.
/// [CloneConnection] replaces them.
public final class CloneRestore {

  /// The children of an `interface` that the saved state of its device depends on.
  private static final Set<String> HARDWARE =
      Set.of("model", "address", "driver", "mtu", "rom", "boot", "acpi");

  private static final String PLACEHOLDER = "ua-varve-placeholder";

  private final Domain domain;
  private final SavedMemory memory;
  private final MemoryStart start;
  private final SavedImage.Header header;
  private final Definition next;

  CloneRestore(Domain domain, SavedMemory memory) throws VmException, LibvirtException {
    this.domain = domain;
    this.memory = memory;
    start = new MemoryStart(domain, memory);
    next = start.complete(new StoredDefinition(domain).read());
    SavedImage.Header original = DomainMemoryClone.header(memory.file());
    Definition saved = Definition.parse(original.xml());
    takeIdentity(saved.root());

    DomainInterfaces.of(next).forEach(card -> card.getParentNode().removeChild(card));
    for (Element card : DomainInterfaces.of(saved)) {
      makePlaceholder(card);
      Xml.add(card, "alias").setAttribute("name", PLACEHOLDER + DomainInterfaces.of(next).size());
      Xml.addCopy(Xml.child(next.root(), "devices").orElseThrow(), card);
    }
    header = original.withXml(saved.xml());
  }

  private void takeIdentity(Element saved) {
    for (String name : List.of("name", "uuid", "hwuuid", "sysinfo")) {
      Xml.remove(saved, name);
      Xml.children(next.root(), name).forEach(own -> Xml.addCopy(saved, own));
    }
  }

  /// The guest may have negotiated the offloads of a tap device, so it gets one on no bridge.
  private static void makePlaceholder(Element card) {
    boolean user = card.getAttribute("type").equals("user");
    boolean passt =
        Xml.children(card, "backend").stream()
            .anyMatch(backend -> backend.getAttribute("type").equals("passt"));
    Xml.children(card).stream()
        .filter(child -> !HARDWARE.contains(child.getLocalName()))
        .forEach(card::removeChild);
    Xml.children(card, "rom").forEach(rom -> rom.removeAttribute("file"));
    card.removeAttribute("trustGuestRxFilters");
    card.setAttribute("type", user ? "user" : "ethernet");
    if (user && passt) {
      Xml.add(card, "backend").setAttribute("type", "passt");
    }
    byte[] suffix = new byte[3];
    ThreadLocalRandom.current().nextBytes(suffix);
    Xml.add(card, "mac")
        .setAttribute("address", "52:54:00:" + HexFormat.ofDelimiter(":").formatHex(suffix));
  }

  /// Refuses to save the memory of a guest whose placeholders a revert would put in place of its
  /// own cards.
  static void requireOwnCards(Definition live, Definition stored) throws VmException {
    if (DomainInterfaces.of(live).stream().anyMatch(CloneRestore::isPlaceholder)
        && !DomainInterfaces.of(stored).stream().allMatch(CloneRestore::isPlaceholder)) {
      throw new VmException(
          "'%s' has resumed without getting its own network cards, so its memory cannot be saved"
              .formatted(live.name()),
          "Omit --memory, or correct its original.");
    }
  }

  private static boolean isPlaceholder(Element card) {
    return Xml.children(card, "alias").stream()
        .anyMatch(alias -> alias.getAttribute("name").startsWith(PLACEHOLDER));
  }

  /// See [MemoryStart#check].
  List<String> check() throws VmException {
    String xml = next.xml();
    return start.compare(
        header.encode(2 * xml.length()),
        xml,
        "Undo that change with virsh edit, create a new clone, or omit --resume.");
  }

  void run(boolean paused) throws VmException, LibvirtException {
    start.requireOff();
    // A guest that boots after an interruption may still have its original's identity.
    new DomainInterfaces(domain).disconnect();

    Path pipe = MemoryStart.TEMPORARY.resolve("varve-memory-" + UUID.randomUUID());
    try (SaveWatchdog _ =
        new SaveWatchdog(
            CloneRestore.class, domain.uri(), domain.calls().uuid(), pipe.toString())) {
      restorePaused(pipe);
      try {
        // QEMU takes the state of each link from the memory, whatever the definition says.
        for (Element card : DomainInterfaces.of(domain.now())) {
          DomainInterfaces.setLink(card, false);
          domain.calls().update(Xml.text(card));
        }
        if (!paused) {
          domain.calls().resume();
        }
      } catch (LibvirtException e) {
        stopIfPaused(domain.calls());
        throw e;
      }
    }
  }

  private void restorePaused(Path pipe) throws VmException, LibvirtException {
    int headers = domain.connection().libraryVersion() >= LibvirtVersion.REOPENS_SAVE_IMAGE ? 2 : 1;
    try (ImagePipe _ = new ImagePipe(pipe, memory.file(), header, headers)) {
      start.shareWithDaemon(pipe);
      domain.connection().restore(pipe, next.xml(), true);
    } catch (IOException e) {
      StringBuilder reason = new StringBuilder(String.valueOf(e.getMessage()));
      for (Throwable cause : e.getSuppressed()) {
        reason.append("; ").append(cause.getMessage());
      }
      throw new VmException(
          "libvirt cannot restore the memory in '%s': %s".formatted(domain.name(), reason),
          "Correct the cause, and run: varve vm reset %s --resume".formatted(domain.name()),
          e);
    }
  }

  private static void stopIfPaused(LibvirtDomain calls) throws LibvirtException {
    if (calls.state() == LibvirtState.PAUSED) {
      calls.destroy();
    }
  }

  /// Stops the guest of a client that has died before it could set the links down.
  ///
  /// @param args the URI, the domain's UUID and the FIFO
  public static void main(String[] args) throws IOException {
    Files.deleteIfExists(Path.of(args[2]));
    try (LibvirtConnection connection = LibvirtConnection.open(args[0]);
        LibvirtDomain calls = connection.domainByUuid(args[1])) {
      stopIfPaused(calls);
    }
  }
}
