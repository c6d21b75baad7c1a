// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Which state files of a domain another domain uses too. libvirt deletes them with either domain.
/// Clones that earlier versions of Varve made can have the TPM state directory of their original.
///
/// @param nvram the UEFI variables are shared
/// @param tpm the TPM state is shared
record SharedState(boolean nvram, boolean tpm) {
  static SharedState of(Domain domain) throws LibvirtException {
    Element own = stored(domain.calls());
    SharedState shared = new SharedState(false, false);
    if (domain.firmware(own).isEmpty()) {
      return shared;
    }
    StateFolders folders = StateFolders.of(domain.uri(), domain.connection());
    for (Element other : all(domain.connection())) {
      shared = shared.or(between(own, other, folders));
    }
    return shared;
  }

  /// Refuses a definition that has this state in common with another domain. A renamed domain keeps
  /// the UEFI variables of its former name.
  static void requireOwn(
      FirmwareStore.Kind kind, LibvirtConnection connection, Element own, StateFolders folders)
      throws LibvirtException, VmException {
    if (!places(kind, own, folders).isEmpty()) {
      requireOwn(kind, own, all(connection), folders);
    }
  }

  static void requireOwn(
      FirmwareStore.Kind kind, Element own, List<Element> domains, StateFolders folders)
      throws VmException {
    for (Element other : domains) {
      SharedState shared = between(own, other, folders);
      boolean uefi = kind == FirmwareStore.Kind.UEFI;
      if (uefi ? shared.nvram : shared.tpm) {
        throw new VmException(
            "domain '%s' uses %s for its %s"
                .formatted(
                    Xml.child(other, "name").orElseThrow().getTextContent(),
                    places(kind, other, folders).iterator().next(),
                    kind.label()),
            uefi
                ? "Shut that domain down, rename the file, and correct its <%s> with virsh edit."
                    .formatted(DefinedFiles.varstore(other).isPresent() ? "varstore" : "nvram")
                : "Shut that domain down, copy the state, and correct the <source> of its <tpm>"
                    + " with virsh edit.");
      }
    }
  }

  private static Set<Path> places(FirmwareStore.Kind kind, Element domain, StateFolders folders) {
    return kind == FirmwareStore.Kind.UEFI ? nvram(domain, folders) : tpm(domain);
  }

  private static List<Element> all(LibvirtConnection connection) throws LibvirtException {
    List<Element> all = new ArrayList<>();
    for (String uuid : connection.domainUuids()) {
      try (LibvirtDomain each = connection.domainByUuid(uuid)) {
        all.add(stored(each));
      } catch (LibvirtException e) {
        // A domain that was undefined since the listing shares nothing.
        if (e.code() != LibvirtException.NO_DOMAIN) {
          throw e;
        }
      }
    }
    return all;
  }

  static SharedState between(Element own, Element other, StateFolders folders) {
    if (uuid(own).equals(uuid(other))) {
      return new SharedState(false, false);
    }
    return new SharedState(
        overlap(nvram(own, folders), nvram(other, folders)), overlap(tpm(own), tpm(other)));
  }

  private SharedState or(SharedState other) {
    return new SharedState(nvram || other.nvram, tpm || other.tpm);
  }

  private static Element stored(LibvirtDomain domain) throws LibvirtException {
    return Xml.parse(domain.xml(LibvirtDomain.XML_INACTIVE)).getDocumentElement();
  }

  private static List<String> uuid(Element domain) {
    return Xml.children(domain, "uuid").stream().map(Element::getTextContent).toList();
  }

  /// libvirt deletes a TPM directory recursively.
  private static boolean overlap(Set<Path> own, Set<Path> others) {
    return others.stream().anyMatch(other -> own.stream().anyMatch(other::startsWith));
  }

  private static Set<Path> nvram(Element domain, StateFolders folders) {
    if (DefinedFiles.hasUnnamedVariables(domain)) {
      return paths(
          Xml.children(domain, "name").stream()
              .map(name -> folders.variables(name.getTextContent()).toString()));
    }
    if (DefinedFiles.varstore(domain).isPresent()) {
      return paths(DefinedFiles.varstore(domain).stream().map(each -> each.getAttribute("path")));
    }
    return paths(
        Xml.descendants(domain, "os", "nvram").stream()
            .map(nvram ->
                Xml.child(nvram, "source")
                    .map(source -> source.getAttribute("file") + source.getAttribute("dev"))
                    .orElseGet(nvram::getTextContent)));
  }

  /// Without a `source`, the state is stored under the UUID of the domain and cannot be shared.
  private static Set<Path> tpm(Element domain) {
    return paths(
        Xml.descendants(domain, "devices", "tpm", "backend").stream()
            .filter(backend -> backend.getAttribute("type").equals("emulator"))
            .flatMap(backend -> Xml.children(backend, "source").stream())
            .map(source -> source.getAttribute("path")));
  }

  private static Set<Path> paths(Stream<String> names) {
    return names
        .filter(name -> !name.isBlank())
        .map(name -> Path.of(name.strip()).normalize())
        .collect(Collectors.toSet());
  }
}
