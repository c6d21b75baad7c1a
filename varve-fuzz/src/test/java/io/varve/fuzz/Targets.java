// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.backup.BackupRepositoryTarget;
import io.varve.engine.internal.disk.integrity.ChecksumsTarget;
import io.varve.engine.internal.store.metadata.MetadataLogTarget;
import io.varve.image.chain.side.ChainIndexTarget;
import io.varve.image.qcow2.redo.RedoLogTarget;
import io.varve.nbd.NbdClientTarget;
import io.varve.nbd.NbdServerTarget;
import io.varve.ops.disk.ImportTarget;
import io.varve.ops.files.PartitionsTarget;
import io.varve.vm.libvirt.DefinitionTarget;
import java.io.IOException;
import java.util.Map;

/// All targets by name. `dev/fuzz --list` reads the names from this file.
final class Targets {
  interface Factory {
    FuzzTarget create(Sandbox sandbox) throws IOException;
  }

  static final Map<String, Factory> ALL =
      Map.ofEntries(
          Map.entry("qcow2", Qcow2Target::new),
          Map.entry("luks", LuksTarget::new),
          Map.entry("vmdk", VmdkTarget::new),
          Map.entry("vhd", VhdTarget::new),
          Map.entry("vhdx", VhdxTarget::new),
          Map.entry("vdi", VdiTarget::new),
          Map.entry("legacy-images", LegacyImagesTarget::new),
          Map.entry("ova", OvaTarget::new),
          Map.entry("import", ImportTarget::new),
          Map.entry("partitions", _ -> new PartitionsTarget()),
          Map.entry("nbd-server", NbdServerTarget::new),
          Map.entry("nbd-client", NbdClientTarget::new),
          Map.entry("diff-stream", DiffStreamTarget::new),
          Map.entry("copy-receiver", ReplicationTarget::receiver),
          Map.entry("copy-sender", ReplicationTarget::sender),
          Map.entry("copy-server", ReplicationTarget::server),
          Map.entry("copy-reader", ReplicationTarget::reader),
          Map.entry("metadata-log", MetadataLogTarget::new),
          Map.entry("redo-log", RedoLogTarget::new),
          Map.entry("chain-index", ChainIndexTarget::new),
          Map.entry("checksums", ChecksumsTarget::new),
          Map.entry("backup", BackupRepositoryTarget::new),
          Map.entry("definition", DefinitionTarget::new));

  private Targets() {}
}
