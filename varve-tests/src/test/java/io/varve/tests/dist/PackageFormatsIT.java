// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The packages, judged by the tools of their distributions.
@Tag("package")
class PackageFormatsIT {
  @TempDir static Path folder;

  private static PackageHost host;

  @BeforeAll
  static void install() throws Exception {
    host = PackageHost.in(folder);
    host.install();
  }

  @Test
  void theRpmInstallsTheSameProgramAndRemovesIt() throws Exception {
    PackageHost.requireTool("rpmbuild");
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
    host.run(tools + install, false);
    host.run("VARVE_JAVA_OPTS=-XX:AOTMode=on rpm-root/usr/bin/varve --version", false);
    String upgrade = "scriptlet PREUN 1; scriptlet POSTUN 1; find rpm-root/etc";
    assertThat(host.run(tools + upgrade, false)).contains("varve-upkeep.timer");
    String remove = "scriptlet PREUN 0; rpm -e --noscripts varve; scriptlet POSTUN 0\n";
    assertThat(host.run(tools + remove + "find rpm-root ! -type d", false)).isEmpty();
  }

  @Test
  void theRpmRequiresVirshOnAHostWithLibvirt() throws Exception {
    PackageHost.requireTool("rpmbuild");
    assertThat(host.run("rpm --dbpath \"$PWD/rpm-db\" -qp --requires packages/*.rpm", false))
        .contains("(libvirt-client >= 9.0 if libvirt-daemon-driver-qemu)");
  }

  /// Debian 12's abstraction includes only the local file, and fails to compile without it.
  @ParameterizedTest
  @CsvSource({
    "'#include <local/abstractions/libvirt-qemu>', 1",
    "include if exists <abstractions/libvirt-qemu.d>, 0"
  })
  void libvirtReadsTheAppArmorRulesUntilThePurge(String abstraction, int includes)
      throws Exception {
    String scripts =
        """
        export DPKG_ROOT=$PWD/apparmor-root
        mkdir -p apparmor-root/etc/apparmor.d/{,local/}abstractions
        cd apparmor-root/etc/apparmor.d
        script() { sh "$DPKG_ROOT/../root/var/lib/dpkg/info/varve.$1" "$2"; }
        local=local/abstractions/libvirt-qemu
        """;
    String install =
        """
        echo '%s' >abstractions/libvirt-qemu
        printf '/srv/** r, # no line end' >$local
        script postinst configure
        script postinst configure
        cat $local
        """
            .formatted(abstraction);
    assertThat(host.run(scripts + install, false).lines())
        .startsWith("/srv/** r, # no line end")
        .filteredOn("include if exists <abstractions/libvirt-qemu.d/varve>"::equals)
        .hasSize(includes);
    assertThat(host.run(scripts + "script postrm purge; cat $local", false).lines())
        .containsExactly("/srv/** r, # no line end");

    host.run(scripts + ": >$local; script postinst configure; script postrm purge", false);
    assertThat(folder.resolve("apparmor-root/etc/apparmor.d/local/abstractions/libvirt-qemu"))
        .isEmptyFile();
  }

  @Test
  void lintianFindsNoError() throws Exception {
    PackageHost.requireTool("lintian");
    String found = host.run("lintian --no-cfg --fail-on none packages/*.deb", true);
    assertThat(found.lines()).noneMatch(line -> line.startsWith("E: "));
  }
}
