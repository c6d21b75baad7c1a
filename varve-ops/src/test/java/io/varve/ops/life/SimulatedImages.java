// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.engine.vm.VmImages;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;

/// The images of a [SimulatedDomain]. It never runs, so it needs no guard.
record SimulatedImages(SimulatedLibvirt.Daemon daemon, String name) implements VmImages {
  @Override
  public Optional<String> uuidOf(String definition) {
    return SimulatedDomain.values(definition, "uuid").stream().findFirst();
  }

  @Override
  public List<Image> stored(String definition, boolean trusted) {
    List<String> devices = SimulatedDomain.values(definition, "device");
    List<String> files = SimulatedDomain.values(definition, "file");
    return IntStream.range(0, devices.size())
        .mapToObj(i -> image(devices.get(i), files.get(i)))
        .toList();
  }

  private static Image image(String device, String file) {
    return new Image(
        device, Path.of(file), "qcow2", false, true, List.of(), true, null, null, file, null);
  }

  @Override
  public List<Image> present() {
    return stored(daemon.find(name).definition(), true);
  }

  @Override
  public Stop lastStop(String uuid) {
    return Stop.REQUESTED;
  }

  @Override
  public boolean enforcesGuards() {
    return true;
  }

  @Override
  public Optional<Guard> guard(UUID vm) {
    return Optional.empty();
  }

  @Override
  public void forbidStart(UUID vm, String name, String uuid, List<Path> files) {}

  @Override
  public void allowStart(UUID vm) {}

  @Override
  public Optional<Path> setMemoryAside() {
    return Optional.empty();
  }

  @Override
  public void dropBackingFiles(List<String> devices) {}
}
