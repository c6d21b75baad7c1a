// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import io.varve.ops.protection.HostSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;

/// The old host's settings for each VM, until all of them are applied. The VM's first transfer from
/// this host replaces those in the source.
final class PendingSettings {
  private final RecordFolder folder;
  private final String source;

  PendingSettings(Path home, String source) {
    this.folder = new RecordFolder(home.resolve("host-restore"), ".json");
    this.source = source;
  }

  private String name(HostSource.Vm vm) {
    return RecordFolder.hashed(source + "#" + vm.stored().key());
  }

  Optional<HostSettings> read(HostSource.Vm vm) throws IOException {
    Path file = folder.file(name(vm));
    try {
      return Optional.of(HostSettings.parse(Files.readString(file)));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (IllegalArgumentException e) {
      throw new DamagedException(
          ProblemCode.CATALOG, file + " is damaged", "Delete it, and repeat the command.", e);
    }
  }

  void store(HostSource.Vm vm, HostSettings settings) throws IOException {
    folder.write(name(vm), ApiJson.compact(settings));
  }

  void delete(HostSource.Vm vm) throws IOException {
    folder.delete(name(vm));
  }
}
