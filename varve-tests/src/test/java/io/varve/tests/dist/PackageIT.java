// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.cli.demo.BootSector;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.testkit.Extended;
import io.varve.testkit.LoopDevice;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The package as people install it: made by a clone of this repository, which is gone before the
/// program runs. No other Java is in reach.
@Tag("package")
class PackageIT {
  /// The time between two runs of upkeep. From three hours on, retention sees a jump of the clock.
  private static final int HOURS = Integer.getInteger("varve.iterations", 0) > 0 ? 2 : 42;

  private static final int LONGEST_MINUTES =
      Integer.getInteger("varve.iterations", 0) > 0 ? 60 : 15;

  @TempDir static Path folder;

  private static Path program = Path.of(".");
  private static String packagingLog = "";

  @BeforeAll
  static void install() throws Exception {
    program = Path.of(System.getProperty("varve.home", "")).toAbsolutePath().normalize();
    assumeTrue(Files.exists(program.resolve("lib/version")), "nothing is built in " + program);
    Path root = Checkout.root();
    assumeTrue(Files.exists(root.resolve(".git")), root + " is no repository");

    run("git clone -q --depth 1 'file://" + root + "' clone", true);
    if (Files.exists(root.resolve("console/target/built"))) {
      // Saves installing the console's dependencies and building it a second time.
      run(
          "mkdir clone/console/target && cp -R '%s/console/target/page' clone/console/target/"
                  .formatted(root)
              + " && touch clone/console/target/built",
          true);
    }
    run("clone/dev/package --fast --out packages --program '" + program + "'", true);
    packagingLog = Files.readString(folder.resolve("err"));
    run("rm -rf clone", true);

    // A database of its own, without the packages that this system has.
    run(
        """
        mkdir -p root/var/lib/dpkg/info root/var/lib/dpkg/updates
        touch root/var/lib/dpkg/status root/var/lib/dpkg/available
        dpkg --root="$PWD/root" --force-not-root --force-depends --force-script-chrootless \\
          --force-unsafe-io --log=dpkg.log -i packages/*.deb
        mkdir 'any where' && tar -C 'any where' -xf packages/*.tar.gz
        """,
        true);
  }

  @Test
  void runsWithoutTheCheckoutThatItWasMadeIn() throws Exception {
    assertWorks(folder.resolve("root/usr/bin/varve"), "one");
    assertWorks(folder.resolve("any where/varve-" + version(program) + "/bin/varve"), "two");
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
    assertThat(run("root/usr/lib/varve/bin/qemu-img --version", false)).startsWith("qemu-img");
    assertThat(run("gzip -dc root/usr/share/man/man1/varve-snapshot-create.1.gz", false))
        .contains("varve snapshot create shop@before\\-upgrade");
  }

  /// `dev/package` only warns, because a host without libvirt's library can still build a package.
  @Test
  void theTrainingOfTheStartUpCacheIsComplete() {
    assumeTrue(
        LibvirtConnection.available() || "true".equals(System.getenv("CI")),
        "libvirt is not installed");
    assertThat(packagingLog)
        .contains("building the start-up caches")
        .doesNotContain("training is incomplete", "training:");
  }

  @Test
  void recordsAProfileWithoutTheEnvironment() throws Exception {
    String variables = "RESTIC_PASSWORD=not-for-others VARVE_PROFILE='a, profile.jfr'";
    assertThat(run(variables + " root/usr/bin/varve version", false)).startsWith("varve ");

    Path profile = folder.resolve("a, profile.jfr");
    assertThat(RecordingFile.readAllEvents(profile))
        .anyMatch(event -> event.getEventType().getName().equals("jdk.ExecutionSample"));
    assertThat(profile).content(StandardCharsets.ISO_8859_1).doesNotContain("not-for-others");
  }

  /// Uses all three start-up caches and native libraries on the first x86-64 CPU, which has nothing
  /// beyond SSE2. The scripts that built the caches also rebuild them in a shared directory.
  @Test
  void runsOnTheOldestCpu() throws Exception {
    assumeTrue("amd64".equals(System.getProperty("os.arch")), "the package is not for x86-64");
    requireTool("qemu-x86_64");
    String script =
        """
        mkdir oldest && cd oldest && cp -al ../root/usr/lib/varve .
        java=varve/runtime/bin/java
        mv $java $java.real
        printf '#!/bin/sh\nexec qemu-x86_64 -cpu Opteron_G1,-pni "$0.real" "$@"\n' >$java
        chmod +x $java
        export PATH=$PWD/varve/bin:$PATH VARVE_HOME=$PWD/home
        # The JVM must fail if it cannot use a cache.
        export VARVE_JAVA_OPTS=-XX:AOTMode=on
        seq 100000 | head -c 64K >data
        varve pool create old "$PWD/pool"
        qemu-img convert -f raw -O qcow2 -c -o compression_type=zstd data data.qcow2
        qemu-img compare data data.qcow2
        """;
    assertThat(run(script, false)).endsWith("Images are identical.\n");
  }

  /// Images of three makers, clones, an upgrade that breaks one, a week by the clock, a copy, and a
  /// store that gets full: typed as in the guide, with what was installed and nothing else.
  @Test
  @Extended
  void carriesAPersonThroughTheFirstHours() throws Exception {
    QemuTools.require();
    assumeTrue(
        Files.exists(Path.of("/usr/bin/faketime")) || "true".equals(System.getenv("CI")),
        "faketime is not installed");
    Path hours = Files.createDirectories(folder.resolve("hours"));
    Path script = hours.resolve("first-hours.sh");
    try (InputStream in = PackageIT.class.getResourceAsStream("/hours/first-hours.sh");
        ScratchFileSystem store = ScratchFileSystem.tmpfs(hours, 160 << 20)) {
      Files.write(script, in.readAllBytes());
      run("ln -s '" + store.root() + "' hours/usb", false);
      assertThat(
              run(
                  "PATH=$PWD/root/usr/bin:$PATH bash '" + script + "' '" + hours + "' " + HOURS,
                  false))
          .contains("20 disks, main/web-001 to main/web-020", "pool main:", "no problems found");
    }
  }

  /// Each line of the guide, typed as it stands on a machine that has nothing but the package, and
  /// what happens to people in between. Takes minutes.
  @Test
  void theGuideWorksAsItStands() throws Exception {
    assumeTrue(Integer.getInteger("varve.iterations", 0) > 0, "only with -Dvarve.iterations=1");
    assumeTrue("root".equals(System.getProperty("user.name")), "only root starts a machine");
    Path given = Files.createDirectories(folder.resolve("given"));
    Files.write(given.resolve("boot-sector"), BootSector.bytes());
    for (String name : List.of("machine", "guide.sh")) {
      try (InputStream in = PackageIT.class.getResourceAsStream("/hours/" + name)) {
        Files.write(given.resolve(name), in.readAllBytes());
      }
    }
    String log =
        run(
            """
            mkdir -p given/varve-dist/target
            cp -Rl packages given/varve-dist/target/package
            cp -R '%s/docs/guide' given/
            bash given/machine given >boot.log 2>&1 || true
            cat given/log
            """
                .formatted(Checkout.root()),
            true);
    assertThat(log).contains("the guide works as it stands\n");
  }

  /// What systemd itself finds wrong with the units.
  @Test
  void bringsUnitsThatSystemdTakes() throws Exception {
    assumeTrue(Files.exists(Path.of("/usr/bin/systemd-analyze")), "systemd is not installed");
    String found =
        run(
            """
            mkdir units
            for unit in root/usr/lib/systemd/system/*; do
              sed "s#=/usr/bin/varve#=$PWD/root/usr/bin/varve#" $unit >units/${unit##*/}
            done
            systemd-analyze verify --man=no units/* 2>&1
            """,
            true);
    assertThat(found).doesNotContain("varve-upkeep", "varve-serve", "varve-etcd");
  }

  /// In a container that boots systemd: the maintainer scripts, the timer, and what the commands
  /// need under the restrictions of the units (ssh, block devices, another user's QEMU).
  @Test
  void unitsAllowWhatTheirCommandsNeed() throws Exception {
    assumeTrue("root".equals(System.getProperty("user.name")), "only root starts a container");
    requireTool("systemd-nspawn");
    Path given = Files.createDirectories(folder.resolve("container"));
    Path scripts = Checkout.root().resolve("varve-tests/src/test/resources/hours");
    Files.copy(scripts.resolve("machine"), given.resolve("machine"));
    Files.copy(scripts.resolve("units.sh"), given.resolve("guide.sh"));
    try (LoopDevice device = LoopDevice.require(given.resolve("lun"), 16 << 20)) {
      String log =
          run(
              """
              ln packages/*.deb container/
              printf '%%d %%d' $(stat -c '0x%%t 0x%%T' %s) >container/device
              timeout 780 bash container/machine container >boot.log 2>&1 || true
              cat container/log || cat boot.log
              """
                  .formatted(device.path()),
              true);
      assertThat(log).endsWith("the units work\n");
    }
  }

  @Test
  void theRpmInstallsTheSameProgramAndRemovesIt() throws Exception {
    requireTool("rpmbuild");
    // Relocated, with its own database. Its scripts run separately, confined by DPKG_ROOT.
    String tools =
        """
        export DPKG_ROOT=$PWD/rpm-root
        rpm() { command rpm --dbpath "$PWD/rpm-db" "$@"; }
        scriptlet() { rpm -qp --qf "%{$1}" packages/*.rpm | sh -s "$2"; }
        """;
    String install =
        """
        rpm -i --nodeps --noscripts --badreloc --relocate "/=$DPKG_ROOT" packages/*.rpm
        scriptlet POSTTRANS 1
        for each in etc usr/bin usr/lib usr/share/{cockpit,man,varve}; do
          diff -r -x start {root,rpm-root}/$each
        done
        mkdir -p rpm-root/etc/systemd/system/timers.target.wants
        touch rpm-root/etc/systemd/system/timers.target.wants/varve-upkeep.timer
        touch rpm-root/usr/lib/varve/start/log
        """;
    run(tools + install, false);
    run("VARVE_JAVA_OPTS=-XX:AOTMode=on rpm-root/usr/bin/varve --version", false);
    String upgrade = "scriptlet PREUN 1; scriptlet POSTUN 1; find rpm-root/etc";
    assertThat(run(tools + upgrade, false)).contains("varve-upkeep.timer");
    String remove = "scriptlet PREUN 0; rpm -e --noscripts varve; scriptlet POSTUN 0\n";
    assertThat(run(tools + remove + "find rpm-root ! -type d", false)).isEmpty();
  }

  @Test
  void lintianFindsNoError() throws Exception {
    requireTool("lintian");
    String found = run("lintian --no-cfg --fail-on none packages/*.deb", true);
    assertThat(found.lines()).noneMatch(line -> line.startsWith("E: "));
  }

  @Test
  void bothPackagesHaveTheManual() throws Exception {
    assumeTrue(Files.exists(Checkout.root().resolve("target/manual/html")), "mdBook has not run");
    assertThat(folder.resolve("root/usr/share/doc/varve/html/index.html")).isNotEmptyFile();
    Path tar = folder.resolve("any where/varve-" + version(program));
    assertThat(tar.resolve("manual/index.html")).isNotEmptyFile();
  }

  @Test
  void bothPackagesHaveTheLicencesOfWhatTheyBundle() throws Exception {
    Path tar = folder.resolve("any where/varve-" + version(program));
    for (Path doc : List.of(tar, folder.resolve("root/usr/share/doc/varve"))) {
      assertThat(doc.resolve("copyright")).content().contains("Files: runtime/*", "zstd-jni");
      assertThat(run("cat '" + doc + "'/licenses/*/*", false))
          .contains("Legion of the Bouncy Castle", "QOS.ch", "Apache HttpComponents", "Crawshaw");
    }
    for (Path home : List.of(tar, folder.resolve("root/usr/lib/varve"))) {
      assertThat(home.resolve("runtime/legal/java.sql/LICENSE")).content().contains("CLASSPATH");
    }
  }

  private static void requireTool(String name) {
    assumeTrue(
        Files.exists(Path.of("/usr/bin", name)) || "true".equals(System.getenv("CI")),
        name + " is not installed");
  }

  private static String version(Path program) throws IOException {
    return Files.readString(program.resolve("lib/version")).split(" ")[0];
  }

  private static String completedByFish(String line) throws Exception {
    return run(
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
    return run(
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
    return run(words, false).strip();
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
        varve snapshot revert %2$s/shop@clean --yes
        varve disk read %2$s/shop 0 5
        """
            .formatted(varve, pool, folder);
    assertThat(run(job, false)).startsWith("varve ").endsWith("first");

    // What makes it start fast is found, and is good for this Java.
    run("VARVE_JAVA_OPTS=-Xlog:class+load:file=loaded '" + varve + "' disk list", false);
    long cached =
        Files.readString(folder.resolve("loaded"))
            .lines()
            .filter(l -> l.contains("shared"))
            .count();
    assertThat(cached).isGreaterThan(2000);
  }

  /// Runs lines of bash that must all succeed, and returns what they print.
  ///
  /// @param building false for a user who has no Java and nothing else of ours in the environment
  private static String run(String lines, boolean building)
      throws IOException, InterruptedException {
    Path out = folder.resolve("out");
    Path err = folder.resolve("err");
    ProcessBuilder builder =
        new ProcessBuilder("bash", "-c", "set -e\n" + lines)
            .directory(folder.toFile())
            .redirectOutput(out.toFile())
            .redirectError(err.toFile());
    if (!building) {
      builder.environment().clear();
      builder.environment().put("PATH", "/usr/bin:/bin");
      builder.environment().put("HOME", folder.toString());
      builder.environment().put("VARVE_HOME", folder.resolve("home").toString());
      builder.environment().put("JAVA_HOME", "/no/java");
    }
    Process process = builder.start();
    process.getOutputStream().close();
    assertThat(process.waitFor(LONGEST_MINUTES, TimeUnit.MINUTES)).isTrue();
    assertThat(process.exitValue())
        .as("%s%n%s", lines, Files.readString(err, StandardCharsets.UTF_8))
        .isZero();
    return Files.readString(out, StandardCharsets.UTF_8);
  }
}
