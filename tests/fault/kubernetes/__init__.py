"""Tests of the Helm chart and of the CSI driver."""
