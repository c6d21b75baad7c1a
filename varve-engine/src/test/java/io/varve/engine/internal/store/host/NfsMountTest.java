// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class NfsMountTest {
  private static final String STATISTICS =
      """
      device a:/x mounted on /mnt/my\\040pool with fstype nfs4 statvers=1.1
      \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured,lease_time=15,lease_expired=0
      device b:/x mounted on /mnt/my\\040pool with fstype nfs4 statvers=1.1
      \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured,lease_time=180,lease_expired=7
      device c:/x mounted on /mnt/old with fstype nfs4 statvers=1.1
      \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured
      device d:/x mounted on /mnt/older with fstype nfs4 statvers=1.1
      \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured,lease_time=30,lease_expired=0
      """;

  @Test
  void readsTheLeaseOfTheVisibleMount() {
    assertThat(NfsMount.lease(STATISTICS, "/mnt/my pool")).hasSeconds(180);
  }

  @Test
  void assumesTheUsualLeaseIfTheKernelShowsNone() {
    assertThat(NfsMount.lease(STATISTICS, "/mnt/old")).hasSeconds(90);
  }
}
