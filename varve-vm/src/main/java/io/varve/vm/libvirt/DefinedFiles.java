// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.FirmwareStore.Kind;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.vm.TpmState;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Finds the UEFI variables and the TPM state of a domain. If the definition has no path for them,
/// libvirt derives it from the domain's name or UUID.
final class DefinedFiles {
  /// Called only for a definition without a path.
  interface Defaults {
    StateFolders folders() throws LibvirtException;
  }

  private DefinedFiles() {}

  static List<FirmwareStore> stores(Element domain, Defaults defaults) throws LibvirtException {
    List<FirmwareStore> stores = new ArrayList<>();
    if (hasVariables(domain)) {
      stores.add(
          new FirmwareStore(Kind.UEFI, variables(domain, defaults), false, variablesName(domain)));
    }
    for (Element backend : emulatedTpms(domain)) {
      Element source = Xml.child(backend, "source").orElse(null);
      stores.add(
          source == null
              ? new FirmwareStore(
                  Kind.TPM,
                  defaults.folders().tpm(text(domain, "uuid"), backend.getAttribute("version")),
                  true)
              : new FirmwareStore(
                  Kind.TPM,
                  absolute(source.getAttribute("path")),
                  !source.getAttribute("type").equals("file")));
    }
    return stores;
  }

  /// The files that exist in these stores. One that this user cannot see is listed too, so that the
  /// attempt to read it fails.
  static List<VmFile> in(List<FirmwareStore> stores) {
    List<VmFile> files = new ArrayList<>();
    for (FirmwareStore store : stores) {
      Path path = store.path();
      if (path == null) {
        continue;
      }
      if (store.directory()) {
        files.addAll(TpmState.in(path));
      } else if (Files.isRegularFile(path) || !(Files.exists(path) || Files.notExists(path))) {
        files.add(new VmFile(store.fileName(), path));
      }
    }
    return files;
  }

  /// The state that a domain has once it has started.
  static List<Kind> kinds(Element domain) {
    return Stream.of(Kind.values())
        .filter(kind -> kind == Kind.UEFI ? hasVariables(domain) : !emulatedTpms(domain).isEmpty())
        .toList();
  }

  /// False for BIOS, and for UEFI firmware that is stateless, or in ROM without a varstore.
  static boolean hasVariables(Element domain) {
    Element os = Xml.child(domain, "os").orElse(null);
    if (os == null) {
      return false;
    }
    Optional<Element> loader = Xml.child(os, "loader");
    String type = loader.map(each -> each.getAttribute("type")).orElse("");
    return loader.filter(each -> each.getAttribute("stateless").equals("yes")).isEmpty()
        && (Xml.child(os, "nvram").isPresent()
            || varstore(domain).isPresent()
            || type.equals("pflash")
            || (type.isEmpty() && os.getAttribute("firmware").equals("efi")));
  }

  /// The alternative to `<nvram>` since libvirt 12.1, which gives it a path when it is defined.
  static Optional<Element> varstore(Element domain) {
    return Xml.descendants(domain, "os", "varstore").stream().findFirst();
  }

  /// The [VmFile#name] of the variables that this domain can use.
  static String variablesName(Element domain) {
    return varstore(domain).isPresent() ? FirmwareStore.VARSTORE : FirmwareStore.VARIABLES;
  }

  /// True if libvirt selects the file of the variables at each start, as it does before 9.2 for
  /// `<os firmware='efi'>`.
  static boolean hasUnnamedVariables(Element domain) {
    return hasVariables(domain)
        && varstore(domain).isEmpty()
        && writableLoader(domain).isEmpty()
        && Xml.descendants(domain, "os", "nvram").stream()
            .allMatch(nvram -> Xml.children(nvram).isEmpty() && nvram.getTextContent().isBlank());
  }

  static List<Element> emulatedTpms(Element domain) {
    return Xml.descendants(domain, "devices", "tpm", "backend").stream()
        .filter(backend -> backend.getAttribute("type").equals("emulator"))
        .toList();
  }

  /// Null for variables on a block device or a network disk.
  private static @Nullable Path variables(Element domain, Defaults defaults)
      throws LibvirtException {
    Optional<Element> varstore = varstore(domain);
    if (varstore.isPresent()) {
      return absolute(varstore.get().getAttribute("path"));
    }
    if (hasUnnamedVariables(domain)) {
      return defaults.folders().variables(text(domain, "name"));
    }
    Element holder = holder(domain);
    return absolute(
        Xml.child(holder, "source")
            .map(source -> source.getAttribute("file"))
            .orElseGet(holder::getTextContent));
  }

  /// Changes the path in a definition that names the file of its variables.
  static void moveVariables(Element domain, Path file) {
    Optional<Element> varstore = varstore(domain);
    if (varstore.isPresent()) {
      varstore.get().setAttribute("path", file.toString());
      return;
    }
    Element holder = holder(domain);
    Xml.child(holder, "source")
        .ifPresentOrElse(
            source -> source.setAttribute("file", file.toString()),
            () -> holder.setTextContent(file.toString()));
  }

  private static Element holder(Element domain) {
    return Xml.descendants(domain, "os", "nvram").stream()
        .findFirst()
        .or(() -> writableLoader(domain))
        .orElseThrow();
  }

  /// A flash image that has both the firmware and its variables.
  private static Optional<Element> writableLoader(Element domain) {
    return Xml.descendants(domain, "os", "loader").stream()
        .filter(loader -> loader.getAttribute("type").equals("pflash"))
        .filter(loader -> !loader.getAttribute("readonly").equals("yes"))
        .filter(loader -> !loader.getTextContent().isBlank())
        .findFirst();
  }

  private static @Nullable Path absolute(String path) {
    return path.strip().startsWith("/") ? Path.of(path.strip()) : null;
  }

  private static String text(Element domain, String child) {
    return Xml.child(domain, child).map(Element::getTextContent).orElse("none").strip();
  }
}
