// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.engine.vm.Comparison.Difference;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.engine.vm.VmLink.UsedPool;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Which storage pools a backup records, and which a restore defines.
@Tag("libvirt")
class StoredPoolsIT {
  private static LibvirtDaemon daemon;
  private final LibvirtLink link = new LibvirtLink();

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  private static Path path(String name) {
    return daemon.images().resolve(name);
  }

  private static UsedPool pool(String name, Path directory) {
    return new UsedPool(name, "dir", directory.toString(), "/", true, true);
  }

  private List<Difference> restore(UsedPool pool, boolean dryRun) throws IOException {
    return link.restoreStoragePool(daemon.uri() + "#*", pool, List.of(path("varve")), dryRun)
        .differences();
  }

  private static List<String> pools(String which) throws IOException {
    return daemon.virsh("pool-list --name " + which).ok().out().lines().map(String::strip).toList();
  }

  private Difference assertLeftOut(UsedPool pool) throws IOException {
    List<Difference> differences = restore(pool, false);
    assertThat(differences).singleElement().matches(each -> each.step() == null);
    assertThat(pools("--all")).doesNotContain(pool.name());
    return differences.getFirst();
  }

  @Test
  void thePoolsOfADomainComeBack() throws IOException {
    for (String name : List.of("volumes", "files", "unused")) {
      daemon
          .virsh(
              "pool-define-as %s dir --target %s; pool-start %1$s --build"
                  .formatted(name, path(name)))
          .ok();
    }
    daemon.virsh("pool-autostart volumes").ok();
    String domain =
        """
        <domain type='qemu'><name>web</name><memory>32768</memory><os><type>hvm</type></os><devices>
          <disk type='volume'><source pool='volumes' volume='a.img'/><target dev='vda'/></disk>
          <disk type='file'><source file='%s/b.img'/><target dev='vdb'/></disk>
        </devices></domain>
        """
            .formatted(path("files"));
    daemon.virsh("define", Files.writeString(path("web.xml"), domain).toString()).ok();
    List<UsedPool> used = link.storagePoolsOf(daemon.uri() + "#web");
    assertThat(used)
        .extracting(UsedPool::name, UsedPool::autostart)
        .containsExactly(tuple("files", false), tuple("volumes", true));

    daemon
        .virsh(
            "pool-destroy files; pool-undefine files; pool-destroy volumes; pool-undefine volumes")
        .ok();
    Files.delete(path("volumes"));
    Files.setPosixFilePermissions(path("files"), PosixFilePermissions.fromString("rwxrwx-w-"));
    Map<String, Object> attributes = Files.readAttributes(path("files"), "unix:mode,uid,gid");
    for (UsedPool each : used) {
      assertThat(restore(each, true)).isNotEmpty();
      assertThat(pools("--all")).doesNotContain(each.name());
      restore(each, false);
      assertThat(restore(each, true)).isEmpty();
    }

    assertThat(link.storagePoolsOf(daemon.uri() + "#web")).isEqualTo(used);
    assertThat(link.storagePools(daemon.uri() + "#*"))
        .extracting(StoragePool::name, StoragePool::restored)
        .contains(tuple("files", true), tuple("unused", false));
    assertThat(path("volumes")).isDirectory();
    assertThat(Files.readAttributes(path("files"), "unix:mode,uid,gid")).isEqualTo(attributes);
  }

  @Test
  void aMissingDriveGetsNoDirectoryUntilTheUserCreatesIt() throws IOException {
    Path directory = path("drive/vms");
    UsedPool pool =
        new UsedPool(
            "data",
            "dir",
            directory.toString(),
            Files.createDirectory(path("drive")).toString(),
            true,
            false);
    String cure = assertLeftOut(pool).cure();
    assertThat(directory).doesNotExist();

    ToolRun.of(List.of("sh", "-c", cure.substring(cure.indexOf("mkdir")))).ok();
    restore(pool, false);
    assertThat(pools("")).contains("data");
  }

  @Test
  void whatIsNotSafeOrNoDirectoryIsLeftOut() throws IOException {
    Path varve = Files.createDirectory(path("varve"));
    assertLeftOut(pool("layers", varve.resolve("layers")));
    assertLeftOut(pool("linked", Files.createSymbolicLink(path("link"), varve).resolve("layers")));
    assertLeftOut(pool("dotted", path("a/../b")));
    assertLeftOut(pool("relative", Path.of("images")));
    assertLeftOut(pool("../name", path("name")));
    assertLeftOut(new UsedPool("group", "logical", path("group").toString(), "", true, true));
    assertThat(varve).isEmptyDirectory();

    UsedPool hidden = pool("hidden", Files.createDirectory(path(".hidden")));
    LibvirtDaemon.give(path(".hidden"));
    String cure = assertLeftOut(hidden).cure();
    ToolRun.of(List.of("sh", "-c", cure.substring(cure.indexOf("virsh")))).ok();
    assertThat(restore(hidden, true)).isEmpty();
  }

  @Test
  void aPoolOfThisHostStaysAsItIs() throws IOException {
    restore(pool("mine", path("mine")), false);
    assertThat(restore(pool("mine", path("theirs")), false))
        .singleElement()
        .matches(each -> each.step() == null);
    assertLeftOut(pool("theirs", path("mine")));
    assertThat(path("theirs")).doesNotExist();
  }
}
