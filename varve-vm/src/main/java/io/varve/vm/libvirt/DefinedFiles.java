// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmFile;
import io.varve.vm.TpmState;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Finds the small files of a domain: the variables of its firmware, which the definition names,
/// and the state of its TPM, which libvirt keeps in a folder by the domain's UUID.
final class DefinedFiles {
  private DefinedFiles() {}

  static List<VmFile> of(Element domain) {
    List<VmFile> files = new ArrayList<>();
    Xml.child(domain, "os")
        .flatMap(boot -> Xml.child(boot, "nvram"))
        .flatMap(DefinedFiles::path)
        // One that this user cannot see is listed, so that a snapshot reports it as not saved.
        .filter(file -> Files.isRegularFile(file) || !(Files.exists(file) || Files.notExists(file)))
        .ifPresent(file -> files.add(new VmFile("uefi-vars", file)));
    for (Element tpm : devices(domain, "tpm")) {
      tpmFolders(domain, tpm).map(TpmState::in).forEach(files::addAll);
    }
    return files;
  }

  /// What an element has as its text, or in a `source`.
  private static Optional<Path> path(Element element) {
    String path =
        Xml.child(element, "source")
            .map(source -> source.getAttribute("file"))
            .orElseGet(element::getTextContent)
            .strip();
    return path.startsWith("/") ? Optional.of(Path.of(path)) : Optional.empty();
  }

  private static List<Element> devices(Element domain, String kind) {
    return Xml.child(domain, "devices").map(all -> Xml.children(all, kind)).orElse(List.of());
  }

  private static Stream<Path> tpmFolders(Element domain, Element tpm) {
    Optional<Element> backend = Xml.child(tpm, "backend");
    if (backend.isEmpty() || !backend.get().getAttribute("type").equals("emulator")) {
      return Stream.empty();
    }
    Optional<Element> named = Xml.child(backend.get(), "source");
    if (named.isPresent()) {
      return Stream.of(named.get().getAttribute("path"))
          .filter(path -> !path.isEmpty())
          .map(Path::of);
    }
    String id = Xml.child(domain, "uuid").map(Element::getTextContent).orElse("none").strip();
    return Stream.of(StateFolders.SYSTEM, StateFolders.session())
        .map(folders -> folders.tpm(id, backend.get().getAttribute("version")));
  }
}
