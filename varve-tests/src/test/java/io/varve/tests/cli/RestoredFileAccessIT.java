// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Who can read the files that `snapshot files` copies, with and without `--owners`.
@Tag("interop")
class RestoredFileAccessIT {
  /// Creates the guest's files, and a public directory whose default ACL admits a host user.
  private static final String TREE =
      """
      mkdir -p tree/srv/closed tree/srv/shared public; cd tree/srv
      for name in salaries closed/dump.sql key tool $'caf\\xe9 "a\\\\b"' shared/$(printf %0120d 1); do
        echo private >"$name"
      done
      ln key shared/key; ln -s $(printf %0120d 2) link
      truncate -s 2M sparse; echo middle >>sparse; truncate -s 5M sparse
      chown -h 3000000:70000 key link; chown 1000:100 salaries shared
      chmod 640 key; chmod 700 closed; chmod 600 salaries; chmod 3775 shared; chmod 6755 tool
      setfacl -m u:1001:r salaries; setfacl -d -m g:1002:rx shared
      setfattr -n user.empty key; setfattr -n 'user.a=%"b' -v 0x005c7830300aff caf*
      setfattr -n user.long -v $(printf %0200d 3) closed; setfattr -n trusted.note -v yes salaries
      setfattr -h -n security.note -v yes link
      setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 tool
      find . ! -type l -exec touch -d 2020-02-03 {} +
      cd ../..; chmod 1777 public; setfacl -d -m u:1003:rwx public
      """;

  /// Prints everything about a tree that `--owners` keeps.
  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find . -printf '%p %y %m %U:%G %l' ! -type l -printf ' %Ts' -type f -printf ' %n' , -printf '\\n' |
        sort | cat -v
      find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex | cat -v | sort
      find . -type f -exec sha256sum {} + | sort | cat -v
      """;

  @TempDir Path folder;

  private Cli varve;

  @BeforeEach
  void createTree() throws IOException {
    assumeTrue(Files.getAttribute(folder, "unix:uid").equals(0), "needs root");
    shell(TREE);
    varve = new Cli(folder.resolve("home"), Map.of("LIBGUESTFS_BACKEND_SETTINGS", "force_tcg"));
    varve.ok("pool", "create", "main", folder.resolve("pool").toString());
  }

  private String shell(String script) throws IOException {
    return ToolRun.of(List.of("bash"), folder, "set -e -o pipefail\n" + script).ok().out();
  }

  private void snapshot(String script) throws IOException {
    shell(script);
    varve.ok("disk", "import", "d", folder.resolve("disk.raw").toString(), "--format", "raw");
    varve.ok("snapshot", "create", "d@s");
  }

  private void ext(String debugfs) throws IOException {
    snapshot("mke2fs -q -t ext4 -d tree disk.raw 16M; debugfs -w -R '" + debugfs + "' disk.raw");
  }

  private String to(String name) {
    return "--to=" + folder.resolve("public").resolve(name);
  }

  private void download(String path, String option) throws IOException {
    shell(
        "VARVE_HOME=home %s/bin/varve snapshot files d@s %s --stdout %s >files.tar"
            .formatted(System.getProperty("varve.home"), path, option));
  }

  private void assertPrivate() throws IOException {
    assertThat(
            shell(
                "find public -mindepth 1 \\( ! -uid 0 -o ! -gid 0 -o ! -type l -perm /7077 \\) -ls;"
                    + " getfattr -hR -m - public/*"))
        .isEmpty();
  }

  private void assertAsInGuest(String copy) throws IOException {
    shell("chmod ug-s tree/srv/tool; setfattr -x security.capability tree/srv/tool || true");
    assertThat(shell("cd " + copy + "\n" + DESCRIBE)).isEqualTo(shell("cd tree/srv\n" + DESCRIBE));
  }

  @Test
  void copiesAndArchivesArePrivate() throws IOException {
    ext("stats");
    varve.ok("snapshot", "files", "d@s", "/srv/salaries", to("salaries"));
    varve.ok("snapshot", "files", "d@s", "/srv", to("all"));
    download("/srv", "");
    shell("setfacl -k public; tar -xf files.tar -C public");

    assertPrivate();
    assertThat(shell("stat -c %a files.tar")).isEqualTo("600\n");
    assertThat(shell("cd public; stat -c %a all all/tool all/key srv srv/tool srv/key"))
        .isEqualTo("700\n700\n600\n".repeat(2));
    shell("diff -r --no-dereference tree/srv public/srv");
  }

  @Test
  @Tag("slow")
  void anIncompleteCopyIsPrivate() throws IOException {
    ext("sif /srv/key block[0] 99999999");
    assertThat(varve.run("snapshot", "files", "d@s", "/srv", to("all")).err())
        .contains("incomplete");
    assertPrivate();
  }

  @Test
  void ownersComeWithAclsAttributesAndHardLinks() throws IOException {
    ext("stats");
    assertThat(varve.ok("snapshot", "files", "d@s", "/srv", to("all"), "--owners").err())
        .contains("setuid", "/srv/tool");
    assertAsInGuest("public/all");

    download("/srv", "--owners");
    shell("tar -xf files.tar --acls --xattrs --xattrs-include='*'");
    assertAsInGuest("srv");
  }

  @Test
  @Tag("slow")
  void anArchiveThatIsExtractedWithoutAclsGivesTheGroupNoMore() throws IOException {
    ext("stats");
    download("/srv/salaries", "--owners");
    assertThat(shell("tar -xf files.tar; stat -c '%a %u:%g' salaries")).isEqualTo("600 1000:100\n");
  }

  @Test
  @Tag("slow")
  void ownersNeedNoExtendedAttributes() throws IOException {
    snapshot("mke2fs -q -t ext2 -O ^ext_attr -d tree disk.raw 16M");
    download("/srv/key", "--owners");
    assertThat(shell("tar -tvf files.tar")).startsWith("-rw-r----- 3000000/70000");
  }

  @Test
  @Tag("slow")
  void aFileWhoseAclIsUnreadableStaysPrivate() throws IOException {
    ext("sif /srv/salaries file_acl 1");
    assertThat(varve.run("snapshot", "files", "d@s", "/srv/salaries", to("a"), "--owners").err())
        .contains("/srv/salaries", "attributes");
    assertPrivate();
  }

  @Test
  @Tag("slow")
  void theOwnersOfAMountedFileSystemReplaceThoseOfItsMountPoint() throws IOException {
    snapshot(
        """
        mkdir -p root/etc root/srv/closed; chown -R 7:7 root/srv
        echo 'LABEL=srv /srv ext4 defaults' >root/etc/fstab
        truncate -s 34M disk.raw; printf '2048,32768\\n34816,32768\\n' | sfdisk -q disk.raw
        mke2fs -q -t ext4 -d root -E offset=1048576 disk.raw 16M
        mke2fs -q -F -t ext4 -L srv -d tree/srv -E offset=17825792 disk.raw 16M
        """);
    varve.ok("snapshot", "files", "d@s", "/", to("all"), "--owners");
    assertThat(shell("cd public/all/srv; stat -c '%u %a %h' closed key"))
        .isEqualTo("0 700 2\n3000000 640 2\n");
    assertThat(Files.getAttribute(folder.resolve("public/all/srv"), "unix:uid")).isEqualTo(0);
  }

  @Test
  @Tag("guest")
  void theApplianceReadsTheSame() throws IOException {
    snapshot("truncate -s 120M disk.raw; mkfs.btrfs -q --rootdir tree disk.raw");
    varve.ok("snapshot", "files", "d@s", "/srv", to("all"), "--owners");
    assertAsInGuest("public/all");
  }
}
