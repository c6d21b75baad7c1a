// SPDX-License-Identifier: Apache-2.0

/// `varve self-test`: runs the basic jobs on a tiny guest, with the host's own libvirt.
@org.jspecify.annotations.NullMarked
package io.varve.cli.selftest;
