// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Renames a domain that is off, with the file of its UEFI variables.
///
/// libvirt leaves that file under the former name, where a new domain of that name would share it.
/// If the definition names no file, the renamed domain would even start with new variables. The
/// file has both names until the definition is final, so an interruption loses nothing.
record DomainRename(Domain domain, String name) {
  void run() throws LibvirtException, VmException {
    Path from = variables().orElse(null);
    if (from == null) {
      domain.calls().rename(name);
      return;
    }

    String suffix = String.valueOf(from.getFileName()).substring(domain.name().length());
    Path to = from.resolveSibling(name + suffix);
    try {
      boolean exists = !Files.notExists(from);
      link(from, to, exists);
      try {
        domain.calls().rename(name);
      } catch (LibvirtException e) {
        if (exists) {
          Files.delete(to);
        }
        throw e;
      }
      repoint(to);
      Files.deleteIfExists(from);
    } catch (IOException e) {
      throw new VmException(
          "cannot move the UEFI variables of '%s' to %s: %s".formatted(domain.name(), to, e),
          "Run Varve as root.",
          e);
    }
  }

  /// The file of the variables, if libvirt has named it after the domain and no other one uses it.
  private Optional<Path> variables() throws LibvirtException {
    Optional<Path> file =
        domain.firmware(new StoredDefinition(domain).read().root()).stream()
            .filter(store -> store.kind() == FirmwareStore.Kind.UEFI)
            .flatMap(store -> Stream.ofNullable(store.path()))
            .filter(path ->
                String.valueOf(path.getFileName())
                    .matches(Pattern.quote(domain.name()) + "(_VARS\\.\\w+|\\.json)"))
            .findFirst();
    return file.isEmpty() || SharedState.of(domain).nvram() ? Optional.empty() : file;
  }

  private void link(Path from, Path to, boolean exists) throws IOException, VmException {
    if (!Files.exists(to)) {
      if (exists) {
        Files.createLink(to, from);
        Directories.flush(to.resolveSibling(""));
      }
    } else if (!exists || !Files.isSameFile(from, to)) {
      throw new VmException(
          "the UEFI variables of '%s' would overwrite %s".formatted(domain.name(), to),
          "Choose another name, or delete that file if no domain uses it.");
    }
  }

  private void repoint(Path to) throws LibvirtException {
    try (LibvirtDomain calls = domain.connection().domainByUuid(domain.calls().uuid())) {
      StoredDefinition stored =
          new StoredDefinition(new Domain(name, domain.uri(), domain.connection(), calls));
      Definition definition = stored.read();
      if (!DefinedFiles.hasUnnamedVariables(definition.root())) {
        DefinedFiles.moveVariables(definition.root(), to);
        stored.write(definition);
      }
    }
  }
}
