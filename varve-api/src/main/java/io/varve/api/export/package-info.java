// SPDX-License-Identifier: Apache-2.0

/// Exports of the server, and the requests by which other processes reach its open disks.
package io.varve.api.export;
