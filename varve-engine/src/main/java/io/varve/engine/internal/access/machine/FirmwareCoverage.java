// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.FirmwareStore.Kind;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/// Tells from a snapshot alone whether it lacks UEFI variables or TPM state that its VM had.
///
/// A VM that was off may never have started, so it is given the benefit of the doubt, unless the
/// definition has no path for the variables: then an earlier version did not look for them.
public final class FirmwareCoverage {
  private FirmwareCoverage() {}

  /// What is lacking, for a message.
  ///
  /// @param files the [VmFile#name]s of the saved files
  public static Optional<String> lacking(
      VmFactory.Summary definition, Consistency reached, Collection<String> files) {
    String kinds =
        definition.firmware().stream()
            .filter(kind -> files.stream().noneMatch(kind::includes))
            .filter(kind ->
                reached != Consistency.OFF || (kind == Kind.UEFI && definition.unnamedVariables()))
            .map(Kind::label)
            .collect(Collectors.joining(" and "));
    return kinds.isEmpty() ? Optional.empty() : Optional.of(kinds);
  }

  /// Empty unless it is the snapshot of a libvirt domain.
  public static Optional<String> lacking(SavedVmState state) throws IOException {
    String definition = state.bootDefinition();
    Consistency reached = state.record().reached();
    if (definition == null || reached == null) {
      return Optional.empty();
    }
    List<String> files = state.files().stream().map(VmFile::name).toList();
    for (Kind kind : Kind.values()) {
      if (state.record().files().stream()
          .anyMatch(file -> kind.includes(file.name()) && !files.contains(file.name()))) {
        return Optional.of(kind.label());
      }
    }
    return VmLinks.summarize(definition).flatMap(summary -> lacking(summary, reached, files));
  }
}
