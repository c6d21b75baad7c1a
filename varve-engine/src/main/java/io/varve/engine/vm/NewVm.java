// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// A VM to define from a definition that was stored in a pool or a replica.
///
/// @param definition as [RunningVm#bootDefinition] returned it
/// @param disks the qcow2 file of each disk, by its device name in `definition`
/// @param files saved UEFI variables and TPM state, which are copied into place
/// @param trusted keeps host paths, host devices and everything else that is not on the driver's
///   allow-list. Such a definition can run any program on the host
/// @param replace redefines a VM of that name if there is one. It keeps its identity, and those of
///   its files that `files` does not replace
/// @param identity the definition whose UUID and MAC addresses a new VM gets; null for new ones
/// @param excluded the devices of disks to remove, even from a trusted definition
/// @param formerFiles null unless it is a VM of this host that has lost its definition. Its UEFI
///   variables then keep their path, and `replace` may overwrite these files
/// @param newGeneration its disks may have gone back in time, so its generation ID is renewed
/// @param networks null unless the definition may come from another host. It is then adapted to
///   this one, and these are the new names of its networks and bridges, by their old ones
/// @param sources the [VmImages.Image#source] of each device that gets no layer. One that is also
///   in `disks` leaves its backing files to its header
/// @param hasSecrets `definition` is as [StoredVm#definition] returned it, so a display without a
///   password has never had one
/// @param addsWithheld the user trusts the definition, so it gets what an earlier restore has
///   withheld from it. Otherwise that stays withheld, even if it is `trusted` as one of this host
public record NewVm(
    String definition,
    Map<String, Path> disks,
    List<VmFile> files,
    boolean trusted,
    boolean replace,
    @Nullable String identity,
    List<String> excluded,
    @Nullable List<VmFile> formerFiles,
    boolean newGeneration,
    @Nullable Map<String, String> networks,
    Map<String, String> sources,
    boolean hasSecrets,
    boolean addsWithheld) {
  public NewVm(
      String definition,
      Map<String, Path> disks,
      List<VmFile> files,
      boolean trusted,
      boolean replace,
      @Nullable String identity,
      List<String> excluded,
      @Nullable List<VmFile> formerFiles) {
    this(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        excluded,
        formerFiles,
        false,
        null,
        Map.of(),
        false,
        false);
  }

  public NewVm(
      String definition,
      Map<String, Path> disks,
      List<VmFile> files,
      boolean trusted,
      boolean replace,
      @Nullable String identity,
      List<String> excluded) {
    this(definition, disks, files, trusted, replace, identity, excluded, null);
  }

  /// A VM with the identity and all disks of its definition.
  public NewVm(
      String definition,
      Map<String, Path> disks,
      List<VmFile> files,
      boolean trusted,
      boolean replace) {
    this(definition, disks, files, trusted, replace, definition, List.of());
  }

  public NewVm {
    disks = Map.copyOf(disks);
    files = List.copyOf(files);
  }

  /// Returns a copy with [#newGeneration].
  public NewVm withNewGeneration() {
    return new NewVm(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        excluded,
        formerFiles,
        true,
        networks,
        sources,
        hasSecrets,
        addsWithheld);
  }

  /// Returns a copy that is adapted to this host; see [#networks].
  public NewVm adapted(Map<String, String> names) {
    return new NewVm(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        excluded,
        formerFiles,
        newGeneration,
        Map.copyOf(names),
        sources,
        hasSecrets,
        addsWithheld);
  }

  /// Returns a copy with [#sources], and without these devices instead of [#excluded].
  public NewVm withSources(Map<String, String> byDevice, List<String> without) {
    return new NewVm(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        without,
        formerFiles,
        newGeneration,
        networks,
        Map.copyOf(byDevice),
        hasSecrets,
        addsWithheld);
  }

  /// Returns a copy with [#hasSecrets].
  public NewVm withSecrets() {
    return new NewVm(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        excluded,
        formerFiles,
        newGeneration,
        networks,
        sources,
        true,
        addsWithheld);
  }

  /// Returns a copy with this value of [#addsWithheld].
  public NewVm addingWithheld(boolean adds) {
    return new NewVm(
        definition,
        disks,
        files,
        trusted,
        replace,
        identity,
        excluded,
        formerFiles,
        newGeneration,
        networks,
        sources,
        hasSecrets,
        adds);
  }
}
