"""Ask whether the server sells storage, and configure sign-up and quotas accordingly."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.config import Drive
from cloudgrpc.core.accounts.shared_quotas import has_shared_quotas, is_shared_space_implied
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import server_defaults
from cloudgrpc.host.setup.answers import is_yes

if TYPE_CHECKING:
    from cloudgrpc.host.setup.answers import SetupAnswers
    from cloudgrpc.host.setup.settings_file import SettingsFile


def ask(answers: SetupAnswers, settings: SettingsFile, *, is_new: bool) -> None:
    """Ask whether to sell storage. Raises: SetupFailed.

    The default answer is the current setting. When a new server has no such setting, the default is "no", unless a flag
    implies selling.
    """
    was_selling = settings.load([]).site.sells
    has_selling_flag = answers.has_any("campay_user") or answers.flags["photo_prices"] == "yes"
    # A lost server that had no settings file was selling by default.
    is_scripted_recovery = not answers.is_asking and bool(answers.flags["recover"])
    is_undecided = is_new and not is_scripted_recovery and not settings.has("site", "sells")
    default = yes_no.get_answer_word(is_yes=has_selling_flag if is_undecided else was_selling)
    question = tr("Do you want to sell storage? (yes, no)")
    sells = is_yes(answers.get("sells", question, default), "--sells")
    if has_selling_flag and not sells:
        raise SetupFailed(reason=tr("--campay-user and --photo-prices require --sells yes"))
    if sells != was_selling:
        settings.put("site", sells=sells)
    if is_new and not sells:
        server_defaults.put_family(settings)
    elif sells and has_shared_quotas(settings.copy_original().load([])):
        _disable_shared_quotas(settings)
    else:
        _keep_chosen_quota(settings)


def _keep_chosen_quota(settings: SettingsFile) -> None:
    """Set `shared_space` explicitly if --set changes the quota in settings that only imply it.

    Otherwise the admin's quota could be mistaken for one that `setup` measured (see `old_formats.shared_space`).
    """
    saved = settings.copy_original().load([])
    if is_shared_space_implied(saved) and settings.load([]).drive.new_account_mb != saved.drive.new_account_mb:
        settings.put("drive", shared_space=True)


def _disable_shared_quotas(settings: SettingsFile) -> None:
    """Reset the quota settings meant for a family server, except for values that --set changed in this run."""
    saved = settings.copy_original().load([]).drive
    current = settings.load([]).drive
    if current.shared_space:
        settings.put("drive", shared_space=False)
    if current.overcommit == saved.overcommit:
        settings.put("drive", overcommit=Drive().overcommit)
    if current.new_account_mb == saved.new_account_mb:
        default_mb = Drive().new_account_mb
        settings.put("drive", new_account_mb=min(saved.new_account_mb or default_mb, default_mb))
    print(
        tr(
            "Existing accounts will keep their quotas. If there isn't enough storage left to sell, lower the quotas "
            "in the admin console.\n"
            "When you're ready to let anyone sign up, run:  {cloudgrpc:admin site set --join open}"
        )
    )
