// SPDX-License-Identifier: Apache-2.0

/// Operations on whole pools and hosts: their lists and jobs, checks, upgrades and clusters. It may
/// depend on every other part.
package io.varve.engine.internal.admin;
