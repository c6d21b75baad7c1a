// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.TimeUnit;

/// A test's directory, in which `packages` links to the built packages and the `log` of their
/// build.
///
/// They are made by a clone of this repository's last commit, which is gone before the program
/// runs. All test JVMs share them, until the commit or the built program changes.
record PackageHost(Path folder, Path program) {
  private static final int LONGEST_MINUTES =
      Integer.getInteger("varve.iterations", 0) > 0 ? 60 : 15;

  static PackageHost in(Path folder) throws Exception {
    Path program = Path.of(System.getProperty("varve.home", "")).toAbsolutePath().normalize();
    assumeTrue(Files.exists(program.resolve("lib/version")), "nothing is built in " + program);
    Path root = Checkout.root();
    assumeTrue(Files.exists(root.resolve(".git")), root + " is no repository");
    PackageHost host = new PackageHost(folder, program);
    Files.createSymbolicLink(folder.resolve("packages"), host.packages(root));
    return host;
  }

  private Path packages(Path root) throws Exception {
    Path packages = Files.createDirectories(root.resolve("target")).resolve("test-packages");
    Path stamp = packages.resolve("inputs");
    String inputs =
        run(
                """
                git -C '%s' rev-parse HEAD
                stat -c '%%n %%s %%y' '%s'/{bin,lib}/*
                command -v rpmbuild || true
                """
                    .formatted(root, program),
                true)
            + LibvirtConnection.available();
    try (FileChannel lock =
            FileChannel.open(
                Path.of(packages + ".lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        var _ = lock.lock()) {
      if (!Files.exists(stamp) || !Files.readString(stamp).equals(inputs)) {
        build(root, packages);
        Files.writeString(stamp, inputs);
      }
    }
    return packages;
  }

  private void build(Path root, Path packages) throws Exception {
    run("rm -rf '%s' && git clone -q --depth 1 'file://%s' clone".formatted(packages, root), true);
    if (Files.exists(root.resolve("console/target/built"))) {
      // Saves installing the console's dependencies and building it a second time.
      run(
          "mkdir clone/console/target && cp -R '%s/console/target/page' clone/console/target/"
                  .formatted(root)
              + " && touch clone/console/target/built",
          true);
    }
    run("clone/dev/package --fast --out '%s' --program '%s'".formatted(packages, program), true);
    Files.copy(folder.resolve("err"), packages.resolve("log"));
    run("rm -rf clone", true);
  }

  /// Installs the .deb below `root`, and unpacks the tar archive in `any where`.
  void install() throws Exception {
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

  /// Runs a script of `resources/hours` in a container that boots systemd. The container's `/given`
  /// is this directory, with the .deb.
  ///
  /// @param tools the programs in `/usr/bin` that the script needs
  /// @return its output
  String underSystemd(String script, String... tools) throws Exception {
    assumeTrue("root".equals(System.getProperty("user.name")), "only root starts a container");
    requireTool("systemd-nspawn");
    List.of(tools).forEach(PackageHost::requireTool);
    return run(
        """
        cp '%1$s'/{machine,service.sh} packages/*.deb .
        cp '%1$s/%2$s' guide.sh
        timeout 780 bash machine . >boot.log 2>&1 || true
        cat log || cat boot.log
        """
            .formatted(Checkout.root().resolve("varve-tests/src/test/resources/hours"), script),
        true);
  }

  static void requireTool(String name) {
    assumeTrue(
        Files.exists(Path.of("/usr/bin", name)) || "true".equals(System.getenv("CI")),
        name + " is not installed");
  }

  String version() throws IOException {
    return Files.readString(program.resolve("lib/version")).split(" ")[0];
  }

  /// Runs lines of bash that must all succeed, and returns what they print.
  ///
  /// @param building false for a user who has no Java and nothing else of ours in the environment
  String run(String lines, boolean building) throws IOException, InterruptedException {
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
