// SPDX-License-Identifier: Apache-2.0

/// An ordinary host with many different VMs, run by the packaged program and judged from outside.
package io.varve.tests.host;
