// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Against the hypervisor that libvirt's library mocks inside the calling process (`test:///`): it
/// reaches no daemon. Its one domain is called `test` and runs.
class LibvirtTest {
  private LibvirtConnection connection;

  @BeforeEach
  void connect() throws LibvirtException {
    if (!LibvirtConnection.available()) {
      if (Objects.equals(System.getenv("CI"), "true")) {
        throw new AssertionError("libvirt.so.0 must be installed where CI=true");
      }
      Assumptions.abort("libvirt is not installed: dev/install-test-tools");
    }
    connection = LibvirtConnection.open("test:///default");
  }

  @AfterEach
  void disconnect() {
    if (connection != null) {
      connection.close();
      connection.close();
    }
  }

  @Test
  void tellsOfTheHypervisor() throws Exception {
    assertThat(connection.hypervisor()).isEqualTo("TEST");
    assertThat(connection.version()).isPositive();
  }

  @Test
  void aSimulatedHostReplacesTheDaemonAndOutlivesItsConnections(@TempDir Path folder)
      throws Exception {
    String uri = "qemu:///system?socket=" + folder.resolve("missing");
    Path host = Files.writeString(folder.resolve("a host.xml"), "<node/>");
    System.setProperty("varve.libvirt.simulate", host.toString());
    try {
      try (LibvirtConnection first = LibvirtConnection.open(uri)) {
        first.define(
            "<domain"
                + " type='test'><name>a</name><memory>1024</memory><os><type>hvm</type></os></domain>");
      }
      try (LibvirtConnection second = LibvirtConnection.open(uri)) {
        assertThat(second.domainNames().values()).containsExactly("a");
      }
    } finally {
      System.clearProperty("varve.libvirt.simulate");
    }
  }

  @Test
  void drivesADomain() throws Exception {
    try (LibvirtDomain domain = connection.domain("test")) {
      assertThat(domain.state()).isEqualTo(LibvirtState.RUNNING);
      assertThat(domain.persistent()).isTrue();
      assertThat(domain.xml(LibvirtDomain.XML_INACTIVE)).startsWith("<domain ").contains("<name>");
      domain.destroy();
      assertThat(domain.state()).isEqualTo(LibvirtState.SHUTOFF);
      domain.start();
      assertThat(domain.state()).isEqualTo(LibvirtState.RUNNING);
    }
  }

  @Test
  void storesADefinition() throws Exception {
    connection.define(
        "<domain"
            + " type='test'><name>größe</name><memory>1024</memory><os><type>hvm</type></os></domain>");
    try (LibvirtDomain domain = connection.domain("größe")) {
      assertThat(domain.state()).isEqualTo(LibvirtState.SHUTOFF);
    }
  }

  @Test
  void countsTheFileSystemsOfAGuest() throws Exception {
    try (LibvirtDomain domain = connection.domain("test")) {
      assertThat(domain.fileSystems()).isPositive();
    }
  }

  @Test
  void takesASnapshot() throws Exception {
    try (LibvirtDomain domain = connection.domain("test")) {
      domain.snapshot("<domainsnapshot><name>now</name></domainsnapshot>", 0);
      assertThatThrownBy(
              () -> domain.snapshot("<domainsnapshot><name>now</name></domainsnapshot>", 0))
          .isInstanceOf(LibvirtException.class)
          .hasMessageContaining("now");
    }
  }

  @Test
  void tellsAnErrorByNumberAndText() {
    assertThatThrownBy(() -> connection.domain("nobody"))
        .isInstanceOfSatisfying(
            LibvirtException.class, e -> assertThat(e.code()).isEqualTo(LibvirtException.NO_DOMAIN))
        .hasMessageContaining("not found");
  }

  @Test
  void refusesWhatIsClosedInsteadOfCrashing() throws Exception {
    LibvirtDomain domain = connection.domain("test");
    domain.close();
    domain.close();
    assertThatIllegalStateException().isThrownBy(domain::state);
    connection.close();
    assertThatIllegalStateException().isThrownBy(connection::version);
  }

  @Test
  void findsNothingWhereThereIsNoLibrary() {
    assertThat(Library.find("libvirt-that-is-missing.so.0")).isEmpty();
  }
}
