"""Check a page in the browser with axe-core."""

from axe_playwright_python.sync_playwright import Axe

SEVERE = ("serious", "critical")
# Screen readers list a page's landmarks by name, so two that look alike are worth fixing as well.
ALSO = ("landmark-unique",)


def violations(page, within=None):
    """Return a line for each element that has a serious or critical problem, in the light and in the dark theme.

    ``within`` is a selector for the parts to check, such as the lab's own on a page of JupyterLab.
    """
    # JupyterLab's body has no height, so axe would take its text for hidden and skip the contrast checks.
    page.evaluate("document.body.style.minHeight = '100vh'")
    lines = []
    # The themes differ only in their colors.
    for theme, rules in (("light", {}), ("dark", {"runOnly": ["color-contrast", "link-in-text-block"]})):
        page.emulate_media(color_scheme=theme, reduced_motion="reduce")
        page.wait_for_function(
            "document.getAnimations().every(animation => animation.playState !== 'running')"
        )
        results = Axe().run(page, context=within, options={"resultTypes": ["violations"], **rules})
        for rule in results.response["violations"]:
            if rule["impact"] in SEVERE or rule["id"] in ALSO:
                lines += [f"{theme}: {rule['id']}: {node['html'][:200]}" for node in rule["nodes"]]
    return lines
