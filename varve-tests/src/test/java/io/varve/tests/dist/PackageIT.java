// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.tests.Checkout;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The package as people install it: made by a clone of this repository, which is gone before the
/// program runs. No other Java is in reach.
@Tag("package")
class PackageIT {
  @TempDir static Path folder;

  private static PackageHost host;

  @BeforeAll
  static void install() throws Exception {
    host = PackageHost.in(folder);
    host.install();
  }

  @Test
  void runsWithoutTheCheckoutThatItWasMadeIn() throws Exception {
    assertWorks(folder.resolve("root/usr/bin/varve"), "one");
    assertWorks(folder.resolve("any where/varve-" + host.version() + "/bin/varve"), "two");
    assertThat(completed("varve snapshot rev")).isEqualTo("revert");
    assertThat(completed("varve snapshot revert one/shop@")).isEqualTo("clean");
    assertThat(completed("varve disk create o")).isEqualTo("one/");
    assertThat(completed("varve snapshot create one/shop@x --kind=c")).isEqualTo("compute");
    if (Files.exists(Path.of("/usr/bin/fish"))) {
      assertThat(completedByFish("varve snapshot rev")).isEqualTo("revert");
      assertThat(completedByFish("varve snapshot revert one/shop@")).isEqualTo("one/shop@clean");
    }
    if (Files.exists(Path.of("/usr/bin/zsh"))) {
      assertThat(completedByZsh("varve snapshot rev")).isEqualTo("varve snapshot revert");
      assertThat(completedByZsh("varve snapshot revert one/shop@"))
          .isEqualTo("varve snapshot revert one/shop@clean");
    }
    assertThat(folder.resolve("root/etc/libvirt/hooks/qemu.d/varve"))
        .isExecutable()
        .hasSameBinaryContentAs(folder.resolve("root/usr/lib/varve/share/libvirt-hook/varve"));
    assertThat(folder.resolve("root/etc/apparmor.d/abstractions/libvirt-qemu.d/varve"))
        .content()
        .contains("/run/varve/nbd.sock rw,");
    assertThat(folder.resolve("root/usr/share/cockpit/varve/index.html"))
        .content()
        .contains("../base1/cockpit.js");
    assertThat(host.run("root/usr/lib/varve/bin/qemu-img --version", false)).startsWith("qemu-img");
    assertThat(host.run("gzip -dc root/usr/share/man/man1/varve-snapshot-create.1.gz", false))
        .contains("varve snapshot create shop@before\\-upgrade");
  }

  /// `dev/package` only warns, because a host without libvirt's library can still build a package.
  @Test
  void theTrainingOfTheStartUpCacheIsComplete() {
    assumeTrue(
        LibvirtConnection.available() || "true".equals(System.getenv("CI")),
        "libvirt is not installed");
    assertThat(folder.resolve("packages/log"))
        .content()
        .contains("building the start-up caches")
        .doesNotContain("training is incomplete", "training:");
  }

  @Test
  void recordsAProfileWithoutTheEnvironment() throws Exception {
    String variables = "RESTIC_PASSWORD=not-for-others VARVE_PROFILE='a, profile.jfr'";
    assertThat(host.run(variables + " root/usr/bin/varve version", false)).startsWith("varve ");

    Path profile = folder.resolve("a, profile.jfr");
    assertThat(RecordingFile.readAllEvents(profile))
        .anyMatch(event -> event.getEventType().getName().equals("jdk.ExecutionSample"));
    assertThat(profile).content(StandardCharsets.ISO_8859_1).doesNotContain("not-for-others");
  }

  /// What systemd itself finds wrong with the units.
  @Test
  void bringsUnitsThatSystemdTakes() throws Exception {
    assumeTrue(Files.exists(Path.of("/usr/bin/systemd-analyze")), "systemd is not installed");
    String found =
        host.run(
            """
            mkdir units
            for unit in root/usr/lib/systemd/system/*; do
              sed "s#=/usr/bin/varve#=$PWD/root/usr/bin/varve#" $unit \\
                | sed "s#=/usr/share/varve#=$PWD/root/usr/share/varve#" >units/${unit##*/}
            done
            systemd-analyze verify --man=no units/* 2>&1
            """,
            true);
    assertThat(found).doesNotContain("varve-upkeep", "varve-serve", "varve-etcd", "varve-mount");
  }

  @Test
  void bothPackagesHaveTheManual() throws Exception {
    assumeTrue(Files.exists(Checkout.root().resolve("target/manual/html")), "mdBook has not run");
    assertThat(folder.resolve("root/usr/share/doc/varve/html/index.html")).isNotEmptyFile();
    Path tar = folder.resolve("any where/varve-" + host.version());
    assertThat(tar.resolve("manual/index.html")).isNotEmptyFile();
  }

  @Test
  void bothPackagesHaveTheLicencesOfWhatTheyBundle() throws Exception {
    Path tar = folder.resolve("any where/varve-" + host.version());
    for (Path doc : List.of(tar, folder.resolve("root/usr/share/doc/varve"))) {
      assertThat(doc.resolve("copyright")).content().contains("Files: runtime/*", "zstd-jni");
      assertThat(host.run("cat '" + doc + "'/licenses/*/*", false))
          .contains("Legion of the Bouncy Castle", "QOS.ch", "Apache HttpComponents", "Crawshaw");
    }
    for (Path home : List.of(tar, folder.resolve("root/usr/lib/varve"))) {
      assertThat(home.resolve("runtime/legal/java.sql/LICENSE")).content().contains("CLASSPATH");
    }
  }

  private static String completedByFish(String line) throws Exception {
    return host.run(
            """
            export PATH=$PWD/root/usr/bin:$PATH
            fish -N -c "source root/usr/share/fish/vendor_completions.d/varve.fish
              complete -C '%s'"
            """
                .formatted(line),
            false)
        .strip();
  }

  /// The line as zsh has it after the key, in a terminal of its own.
  private static String completedByZsh(String line) throws Exception {
    return host.run(
            """
            export PATH=$PWD/root/usr/bin:$PATH
            cat >press.zsh <<'ZSH'
            zmodload zsh/zpty
            zpty terminal zsh -f -i
            zpty -w terminal 'fpath=(root/usr/share/zsh/vendor-completions $fpath); stty cols 200'
            zpty -w terminal 'autoload -Uz compinit; compinit -u -D'
            zpty -w terminal 'show() { print -r -- "$BUFFER" >typed; }; zle -N show'
            zpty -w terminal 'bindkey "^X" show; : >ready'
            while [[ ! -e ready ]]; do sleep 0.1; done
            zpty -w -n terminal "$1"$'\\t\\x18'
            while [[ ! -s typed ]]; do sleep 0.1; done
            cat typed
            ZSH
            rm -f ready typed
            timeout 60 zsh -f press.zsh '%s'
            """
                .formatted(line),
            false)
        .strip();
  }

  /// What bash puts after `line` when the tabulator key is pressed.
  private String completed(String line) throws Exception {
    String words =
        """
        set +e
        source root/usr/share/bash-completion/completions/varve
        PATH=$PWD/root/usr/bin:$PATH
        COMP_WORDBREAKS=$' \\t\\n"\\'@><=;|&(:'
        COMP_LINE='%s'
        COMP_POINT=${#COMP_LINE}
        _complete_varve
        echo "${COMPREPLY[*]}"
        """
            .formatted(line);
    return host.run(words, false).strip();
  }

  private void assertWorks(Path varve, String pool) throws Exception {
    String job =
        """
        varve() { '%1$s' "$@"; }
        varve --version
        varve pool create %2$s '%3$s/%2$s'
        varve disk create %2$s/shop 1G
        echo -n first | varve disk write %2$s/shop 0
        varve snapshot create %2$s/shop@clean
        echo -n other | varve disk write %2$s/shop 0
        varve snapshot revert %2$s/shop@clean --yes --discard
        varve disk read %2$s/shop 0 5
        """
            .formatted(varve, pool, folder);
    assertThat(host.run(job, false)).startsWith("varve ").endsWith("first");

    // What makes it start fast is found, and is good for this Java.
    host.run("VARVE_JAVA_OPTS=-Xlog:class+load:file=loaded '" + varve + "' disk list", false);
    long cached =
        Files.readString(folder.resolve("loaded"))
            .lines()
            .filter(l -> l.contains("shared"))
            .count();
    assertThat(cached).isGreaterThan(2000);
  }
}
